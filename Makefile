# make          build build/roost
# make run      install what is missing, build, start a cluster on this machine
# make install  install below PREFIX (/usr/local) in DESTDIR; make uninstall removes that
# make deb      build the Debian package in build/deb
# make test     install what is missing, build, test every feature within 5 minutes; make check does the same
# make test-all: all PARTS that `tests/run --help` lists, except threads and site
# make test-site: as root, tests with real hosts and large programs (tests/site)
# make release-check: as root, every test, in PARTS; it continues after an interruption. make release-table prints its results
# make lint     install what is missing, run the linters
# make format   lay the C sources out as .clang-format says
# make threads  daemons with the thread sanitizer
# make simulate the simulators, with more schedules than make test-all has time for
# make explore  search for races under the deterministic scheduler for SECONDS (1800), with SEED (a new one)
# make fuzz     run the fuzz TARGETS (all) for SECONDS (1800) in total on JOBS cores (all), and print their coverage
# make torture  hurt a murder under load for SECONDS (1800), with SEED (a new one), then check everything
# make unnoticed: 200 mail clients live through 120 lost masters, with SEED, and must not notice
# make year     renames, moves, deletions, restores and kills for SECONDS (1800), with SEED, checked against a model
# make bench    as root, the headline figures beside Dovecot and Cyrus, with the messages in MAIL_DIR; make bench-all: all other measurements
# make deps     only install what all tests need

MESON_FLAGS ?=
RUN_DIR ?= $(HOME)/roost-murder
PARTS ?= all
PYTEST = /usr/bin/python3 -m pytest

.NOTPARALLEL:
.PHONY: all deps deps-build deps-test deps-site configure-tests run install uninstall deb test test-all check test-site release-check release-table threads simulate explore fuzz lint format torture unnoticed year bench bench-all clean

# One build serves users and tests. A newer compiler's warnings must not stop it; CI makes them errors. -g1 is enough for stack traces.
SETUP = CFLAGS="-g1 $$CFLAGS" meson setup build -Dwerror=false $(MESON_FLAGS)
# Meson reports its errors on standard output.
QUIETLY = >build/setup.log || { tail -n 20 build/setup.log; exit 1; }

all: deps-build build/roost
	@test -f build/build.ninja || $(SETUP) -Dtests=false $(QUIETLY)
	@GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C build --quiet -j$$(nproc) programs

configure-tests: deps-test build/roost
	@if test -f build/build.ninja; then meson setup --reconfigure build -Dtests=true $(MESON_FLAGS); else $(SETUP); fi $(QUIETLY)

build/roost:
	@mkdir -p build
	@ln -sf src/roost $@

deps:
	@packaging/install-deps build test lint deb gate all

deps-build:
	@packaging/install-deps build

deps-test:
	@packaging/install-deps build test

deps-site: deps
	@packaging/install-deps site
	@tests/install-servers

run: all
	@build/roost murder --site --dir $(RUN_DIR)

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

test: configure-tests
	@tests/run smoke

check: test

test-all: deps configure-tests
	@tests/run $(PARTS)

test-site: deps-site configure-tests
	@tests/run site

release-check: deps-site configure-tests
	@tests/release-check $(filter-out all,$(PARTS))

release-table:
	@tests/release-check --table

threads: deps
	@tests/run threaded-programs threads

simulate: configure-tests
	@meson test -C build --suite smoke --suite sim --suite long --print-errorlogs

lint:
	@packaging/install-deps build test lint
	@tests/lint/run
	@$(PYTEST) -q -p no:cacheprovider tests/lint

format:
	@packaging/install-deps lint
	@git ls-files -z '*.[ch]' | xargs -0 clang-format -i

SECONDS ?= 1800
explore: configure-tests
	@tests/explore --seconds $(SECONDS) $(if $(SEED),--seed $(SEED)) $(TESTS)

fuzz:
	@packaging/install-deps build test gate
	@tests/fuzz/run --seconds $(SECONDS) $(if $(JOBS),--jobs $(JOBS)) $(TARGETS)

torture: deps-test all
	@/usr/bin/python3 tests/cluster/faults/torture.py --seconds $(SECONDS) $(if $(SEED),--seed $(SEED))

unnoticed: deps-test all
	@/usr/bin/python3 tests/cluster/faults/unnoticed.py --clients 200 --faults 120 $(if $(SEED),--seed $(SEED))

year: deps-test all
	@/usr/bin/python3 tests/cluster/faults/year.py --seconds $(SECONDS) $(if $(SEED),--seed $(SEED)) $(if $(ARCHIVE),--archive $(ARCHIVE))

bench: deps-test all
	@packaging/install-deps bench
	@bench/headline $(if $(MAIL_DIR),--mail "$(MAIL_DIR)")

bench-all: deps all
	@packaging/install-deps bench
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
	@bench/overload
	@bench/instructions
	@bench/cold
	@bench/attachments
	@bench/day
	@if command -v weed >/dev/null; then bench/archive; else echo "bench/archive is skipped: it needs weed (SeaweedFS) on PATH"; fi
	@bench/accounts
	@bench/passwords
	@bench/api
	@bench/jmap
	@bench/dav
	@bench/import
	@bench/alias
	@if [ -n "$(MAIL_DIR)" ]; then bench/site --mail "$(MAIL_DIR)"; else echo "bench/site is skipped: it needs real messages in MAIL_DIR"; fi

clean:
	rm -rf build build-*
