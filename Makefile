# Start with `make quickstart` and `make test`. Give variables on the command line, as in `make paper RESULTS=mine`;
# only PYTHON is also read from the environment.
PYTHON ?= python$(shell cat .python-version)
VENV    = .venv
# The build of torch for a new environment, such as cpu or cu126 (default: the one on PyPI)
TORCH   =
# smoke, cpu, mid or paper
PRESET  = cpu
# The number of runs at a time, and the names of some experiments (default: all cores, and all experiments)
JOBS    =
ONLY    =
# The folder of the data sets (default: $ALDSGD_DATA, or else data)
DATA    =
# The folder of the runs (default: read our runs in results, and write new ones to my_results), and that of the figures
RESULTS =
OUT     =

BIN := $(VENV)/bin
# The text of a variable as one word for the shell, and `--flag WORD` if the variable is set.
quoted = '$(subst ','\'',$(value $(1)))'
option = $(if $(value $(2)),$(1) $(call quoted,$(2)))
RESULTS_OR_MINE = $(if $(value RESULTS),$(call quoted,RESULTS),my_results)
DATA_OR_DEFAULT = $(if $(value DATA),$(call quoted,DATA),"$${ALDSGD_DATA:-data}")

THEORY := $(filter-out __init__,$(basename $(notdir $(wildcard experiments/theory/*.py))))
THEORY_FIGURES := $(filter-out __init__ common,$(basename $(notdir $(wildcard figures/theory/*.py))))

.PHONY: quickstart paper experiments theory figures tables api test test-all lint format clean

quickstart: $(VENV)/installed
	@$(BIN)/python -m experiments.quickstart --preset cpu --results my_results --out my_results
	@echo "      (after: source $(BIN)/activate)"

# One page with the paper's six experiments, from the CSV logs. With RESULTS, it shows your own runs instead.
paper: $(VENV)/installed
	$(BIN)/python -m figures.all --page $(call option,--results,RESULTS) $(call option,--out,OUT)

experiments: $(VENV)/installed
	$(BIN)/python -m experiments.all --preset $(PRESET) --data $(DATA_OR_DEFAULT) --results $(RESULTS_OR_MINE) \
		$(call option,--jobs,JOBS) $(if $(ONLY),--only $(ONLY))

theory: $(VENV)/installed
	set -e; for script in $(THEORY); do \
		ALDSGD_DATA=$(DATA_OR_DEFAULT) $(BIN)/python -m experiments.theory.$$script --results $(RESULTS_OR_MINE); done
	$(BIN)/python -m figures.all --only $(THEORY_FIGURES:%=theory_%) --results $(RESULTS_OR_MINE) \
		--out $(RESULTS_OR_MINE)/figures/generated
	$(BIN)/python theory_report.py --results $(RESULTS_OR_MINE)

# Every figure, from the CSV logs. OUT=figures/generated replaces the committed ones.
figures: $(VENV)/installed
	$(BIN)/python -m figures.all $(call option,--results,RESULTS) \
		--out $(if $(value OUT),$(call quoted,OUT),$(if $(value RESULTS),$(call quoted,RESULTS),my_figures))

# Updates the tables and numbers of the pages. With RESULTS, it writes that folder's tables.md instead.
tables: $(VENV)/installed
ifeq ($(filter-out results,$(value RESULTS)),)
	set -e; for page in $$(grep -rlE --include='*.md' '^<!-- table: |<!-- = ' *.md docs experiments results); do \
		$(BIN)/python paper_tables.py --into $$page; done
else
	$(BIN)/python paper_tables.py --results $(call quoted,RESULTS) --out $(call quoted,RESULTS)/tables.md
endif

test: $(VENV)/installed
	$(BIN)/python -m pytest -n 2 --dist loadfile -m "not long"

# The slow tests, which are marked long. Many wait for other processes, so three at a time fill two cores.
test-all: $(VENV)/installed
	$(BIN)/python -m pytest -n 3 --dist loadfile -m long

# Writes docs/api.md from the signatures and docstrings.
api: $(VENV)/installed
	$(BIN)/python -m tests.helpers.api_page

lint: $(VENV)/installed
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy --config-file .ci/mypy.toml
	$(BIN)/python -m experiments.tools.check --certify

format: $(VENV)/installed
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

# This file marks an environment that the Makefile created. No other one is ever cleared or deleted.
OURS := $(VENV)/created-by-make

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
ifneq ($(if $(wildcard $(OURS)),,$(wildcard $(VENV)/*)),)
	@echo "error: $(VENV) has no usable Python, or another one than PYTHON; remove it, or give VENV=FOLDER" >&2; exit 2
else
	$(PYTHON) -m venv $(VENV) $(REBUILD)
	@touch $(OURS)
endif
endif
	@echo "Installing the packages of requirements.txt into $(VENV). The first time, this takes several minutes."
ifneq ($(TORCH),)
	$(BIN)/python -m pip install torch torchvision --index-url https://download.pytorch.org/whl/$(TORCH)
endif
	$(BIN)/python -m pip install -r requirements.txt
	touch $@

clean:
	rm -rf .cache $(if $(wildcard $(OURS)),$(VENV))
