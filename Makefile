# make          build build/roost
# make run      install what is missing, build, start a whole murder on this machine
# make install  install below PREFIX (/usr/local) in DESTDIR; make uninstall removes that
# make deb      build the Debian package in build/deb
# make test     install what is missing, build, test every feature within 5 minutes; make check does the same
# make test-all: all tests, with the sanitizers and the simulators
# make test-site: as root, tests with real hosts and large programs (tests/site)
# make lint     install what is missing, run the linters
# make format   lay the C sources out as .clang-format says
# make threads  daemons with the thread sanitizer
# make simulate the simulators, with more schedules than make test-all has time for
# make explore  search for races under the deterministic scheduler for SECONDS (1800), with SEED (a new one)
# make fuzz     run the fuzz TARGETS (all) for SECONDS (1800) in total on JOBS cores (all), and print their coverage
# make torture  hurt a murder under load for SECONDS (1800), with SEED (a new one), then check everything
# make unnoticed: 200 mail clients live through 120 lost masters, with SEED, and must not notice
# make year     renames, moves, deletions, restores and kills for SECONDS (1800), with SEED, checked against a model
# make bench    the measurements of bench/
# make deps     only install what is missing

MESON_FLAGS ?=
RUN_DIR ?= $(HOME)/roost-murder
PYTEST = /usr/bin/python3 -m pytest

.PHONY: all deps deps-build deps-test run install uninstall deb test test-all check test-site threads simulate explore fuzz lint format torture unnoticed year bench clean

# A newer compiler's warnings must not stop a user's build. In the builds of the tests they are errors.
all: deps-build
	@test -f build/build.ninja || meson setup build -Dwerror=false $(MESON_FLAGS) -Dtests=false >/dev/null
	@ninja -C build --quiet
	@ln -sf src/roost build/roost

deps: deps-build deps-test

deps-build:
	@packaging/install-deps build

deps-test:
	@packaging/install-deps build test

run: all
	@build/roost murder --dir $(RUN_DIR)

ifdef prefix
export PREFIX ?= $(prefix)
endif

install: all
	@packaging/install-files install build/src/roost

uninstall:
	@packaging/install-files uninstall

deb:
	@packaging/install-deps build deb
	@packaging/build-deb build/deb

test: deps-test
	@tests/run-all short

check: test

test-all: deps-test
	@tests/run-all

test-site: deps-test all
	@packaging/install-deps deb site
	@ROOST=$(CURDIR)/build/src/roost $(PYTEST) -q -p no:cacheprovider tests/site

threads: deps-test
	@tests/run-all threads

simulate: deps-test all
	@meson configure build -Dtests=true
	@meson test -C build --suite sim --suite long --print-errorlogs

lint: deps-test
	@tests/lint/run
	@$(PYTEST) -q -p no:cacheprovider tests/lint

format: deps-test
	@git ls-files -z '*.[ch]' | xargs -0 clang-format -i

SECONDS ?= 1800
explore: deps-test
	@tests/run-all explore --seconds $(SECONDS) $(if $(SEED),--seed $(SEED)) $(TESTS)

fuzz: deps-test
	@tests/fuzz/run --seconds $(SECONDS) $(if $(JOBS),--jobs $(JOBS)) $(TARGETS)

torture: deps-test all
	@ROOST=$(CURDIR)/build/src/roost /usr/bin/python3 tests/cluster/faults/torture.py --seconds $(SECONDS) $(if $(SEED),--seed $(SEED))

unnoticed: deps-test all
	@ROOST=$(CURDIR)/build/src/roost /usr/bin/python3 tests/cluster/faults/unnoticed.py --clients 200 --faults 120 $(if $(SEED),--seed $(SEED))

year: deps-test all
	@ROOST=$(CURDIR)/build/src/roost /usr/bin/python3 tests/cluster/faults/year.py --seconds $(SECONDS) $(if $(SEED),--seed $(SEED)) $(if $(ARCHIVE),--archive $(ARCHIVE))

bench: deps-test all
	@packaging/install-deps bench
	@bench/run
	@bench/directory
	@bench/replication
	@bench/fill
	@bench/failover
	@bench/handover
	@bench/slow
	@bench/sites
	@bench/imap
	@bench/cost
	@bench/fairness
	@bench/instructions
	@bench/cold
	@bench/day
	@if command -v weed >/dev/null; then bench/archive; else echo "bench/archive is skipped: it needs weed (SeaweedFS) on PATH"; fi
	@bench/accounts
	@bench/passwords
	@bench/api
	@bench/jmap
	@bench/dav
	@if [ -n "$(MAIL_DIR)" ]; then bench/site --mail "$(MAIL_DIR)"; else echo "bench/site is skipped: it needs real messages in MAIL_DIR"; fi

clean:
	rm -rf build build-*
