# Two commands: make quickstart, make test. Everything else is listed in README.md.
PYTHON ?= python3
# TORCH: the build of torch for a new environment, such as cpu or cu126 (default: the one on PyPI)
VENV   ?= .venv
BIN    := $(VENV)/bin
# PRESET: smoke, cpu, mid or paper; JOBS: runs at a time (default: automatic); DATA: folder of the data sets; ONLY: some experiments by name
PRESET ?= cpu
DATA   ?= $(or $(ALDSGD_DATA),data)
# Where runs are kept, and where figures and tables of other runs than the committed ones go.
RESULTS ?= results
OUT    ?= $(if $(filter results,$(RESULTS)),figures/generated,$(RESULTS))

THEORY := $(filter-out __init__,$(basename $(notdir $(wildcard experiments/theory/*.py))))
THEORY_FIGURES := $(filter-out __init__ common,$(basename $(notdir $(wildcard figures/theory/*.py))))

.PHONY: quickstart paper experiments theory figures tables api test test-all lint format clean

# Runs of your own, beside the committed ones in results/, which are complete and would not be trained again.
quickstart: $(VENV)/installed
	@$(BIN)/python -m experiments.quickstart --preset cpu --results my_results --out my_results
	@echo "      (after: source $(BIN)/activate)"

# One page with the paper's six experiments, from the CSV logs. With RESULTS, it shows your own runs instead.
paper: OUT = my_figures/paper
paper: $(VENV)/installed
	$(BIN)/python -m figures.all --page --results "$(RESULTS)" --out "$(OUT)"

# Goes on where it was stopped; `make experiments ONLY="sparsity ablation"` for some of them.
experiments: $(VENV)/installed
	$(BIN)/python -m experiments.all --preset $(PRESET) $(if $(JOBS),--jobs $(JOBS)) --data $(DATA) $(if $(filter-out results,$(RESULTS)),--results $(RESULTS)) \
		$(if $(ONLY),--only $(ONLY))

theory: $(VENV)/installed
	set -e; for script in $(THEORY); do ALDSGD_DATA=$(DATA) $(BIN)/python -m experiments.theory.$$script; done
	$(BIN)/python -m figures.all --only $(THEORY_FIGURES:%=theory_%)
	$(BIN)/python theory_report.py

# From the CSVs alone.
figures: $(VENV)/installed
	$(BIN)/python -m figures.all --results $(RESULTS) --out $(OUT)
ifeq ($(RESULTS),results)
	$(BIN)/jupyter nbconvert --to notebook --execute --inplace --ExecutePreprocessor.record_timing=False figures/explore.ipynb
endif

ifeq ($(RESULTS),results)
tables: $(VENV)/installed
	$(BIN)/python paper_tables.py --claims
	set -e; for page in README.md $$(grep -rlE '^<!-- table: |<!-- = ' docs); do $(BIN)/python paper_tables.py --into $$page; done
	$(BIN)/python theory_report.py
else
tables: $(VENV)/installed
	$(BIN)/python paper_tables.py --results $(RESULTS) --out $(RESULTS)/tables.md
endif

# The quick tests. `make test-all` runs the rest, which are marked long.
test: $(VENV)/installed
	$(BIN)/python -m pytest -n 2 --dist loadfile -m "not long"

test-all: $(VENV)/installed
	$(BIN)/python -m pytest -n 2 --dist loadfile -m long

# Writes docs/api.md from the signatures and docstrings.
api: $(VENV)/installed
	$(BIN)/python -m tests.helpers.api_page

lint: $(VENV)/installed
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy --config-file .ci/mypy.toml

format: $(VENV)/installed
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

# An environment is rebuilt if its Python is gone or too old, or if PYTHON names another one.
CHECK_PYTHON := aldsgd/support/python_version.py
identity = $(shell $(1) $(CHECK_PYTHON) 2>/dev/null && $(1) -c 'import sys; print(sys.base_prefix, sys.version_info[:2])')
ifneq ($(wildcard $(VENV)/pyvenv.cfg),)
CURRENT := $(call identity,$(BIN)/python)
WANTED := $(if $(filter file,$(origin PYTHON)),$(CURRENT),$(call identity,$(PYTHON)))
ifneq ($(or $(CURRENT),none),$(WANTED))
REBUILD := --clear
.PHONY: $(VENV)/installed
endif
endif

# The stamp is written last, so that a broken installation is done again.
$(VENV)/installed: requirements.txt
ifneq ($(if $(CURRENT),$(REBUILD),new),)
	@$(PYTHON) $(CHECK_PYTHON)
	$(PYTHON) -m venv $(VENV) $(REBUILD)
endif
	@echo "Installing the packages of requirements.txt into $(VENV). The first time, this takes several minutes."
ifdef TORCH
	$(BIN)/python -m pip install torch torchvision --index-url https://download.pytorch.org/whl/$(TORCH)
endif
	$(BIN)/python -m pip install -r requirements.txt
	touch $@

clean:
	rm -rf $(VENV) .cache
