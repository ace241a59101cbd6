# Start with `make quickstart` and `make test`. Give variables on the command line, as in `make paper RESULTS=mine`;
# only PYTHON is also read from the environment.

# The Python of the environment (default: the one that it has, or for a new one the best of PYTHONS)
PYTHON ?=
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

.PHONY: quickstart install paper experiments theory figures tables api test test-all lint format clean

quickstart: $(VENV)/installed
	@$(BIN)/python -m experiments.quickstart --preset cpu --results my_results --out my_results
	@echo "      (after: source $(BIN)/activate)"

install: $(VENV)/installed
	@echo "Next: source $(BIN)/activate"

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

PREFERRED := python$(shell cat .python-version)
PYTHONS   := $(PREFERRED) python3.13 python3 python python3.15
# The first Python that is new enough to run make_environment.py.
any_python = $(shell for python in $(BIN)/python $(PYTHONS) $(PYTHON); do \
	$$python aldsgd/support/python_version.py >/dev/null 2>&1 && echo $$python && break; done)
no_python = aldsgd needs Python 3.13 or later, and none was found; install $(PREFERRED) and run make again, \
	or name yours with PYTHON=PATH
advice = $(shell $(or $(any_python),$(error $(no_python))) -I aldsgd/support/make_environment.py $(VENV) $(PYTHONS) \
	--python $(call quoted,PYTHON) --torch $(call quoted,TORCH) || echo "remove $(VENV) and run make again")
stop_with = $(if $(1),$(error $(1)))
# The first word of MAKEFLAGS has the one-letter flags. Without any, macOS's make 3.81 puts a variable there.
first_flags = $(firstword -$(MAKEFLAGS))
is_dry_run = $(if $(findstring =,$(first_flags)),,$(findstring n,$(first_flags)))

# A failed recipe would end with make's "Error 1". $(error) makes the remedy the last line instead.
.PHONY: $(VENV)/installed
$(VENV)/installed:
	@$(if $(is_dry_run),,$(call stop_with,$(advice)):)

# Only an environment that the Makefile created is deleted.
clean:
	rm -rf .cache $(if $(wildcard $(VENV)/created-by-make),$(VENV))
