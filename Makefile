# What people and CI call. Everything real is in scripts/, so that each step can be run alone too.
SHELL := bash

# The binary of the dev profile, and the one that is shipped and measured (Cargo.toml).
DEV = "$$CARGO_TARGET_DIR/debug/stentor"
DIST = "$$CARGO_TARGET_DIR/dist/stentor"
# What is shipped and measured links RocksDB from source.
SOURCE_ENV = export STENTOR_PREBUILT=0 && . scripts/env.sh

.PHONY: help setup dev build run test test-changed test-rust test-clients one web wasm reference deploy-check release verify fix \
  bench peers soak figures release-check soak-list chaos fault-table web-figures sizing sizing-measure
help:
	@echo "make run            build, start a cluster, replay real conversations (ARGS=--exit: then end)"
	@echo "make dev            build the binary quickly, as bin/stentor"
	@echo "make build          build the binary as it is shipped, and print its path"
	@echo "make bench          measure a cluster (ARGS='fanout --local --devices 1000'; ARGS=--help)"
	@echo "make peers          install the servers that 'stentor bench peers' compares with, and build it"
	@echo
	@echo "make test           everything of verify, test-rust and test-clients"
	@echo "make test-changed   the lints and tests that the changes since HEAD can affect (BASE=COMMIT)"
	@echo "make verify         formats, lints, types and licences; make fix mends what it can"
	@echo "make test-rust      the Rust tests"
	@echo "make test-clients   SDKs, browsers, XMPP and the files in deploy/ (make deploy-check: only those)"
	@echo "make one CRATE=engine [TEST=NAME] [T=FILTER]   a crate's unit tests, or its test target NAME"
	@echo
	@echo "make soak           the fault tests that have no valid result (BUDGET=60m, ONLY=NAME)"
	@echo "make release-check  the same at full depth, other people's programs, and builds (BUDGET, ONLY)"
	@echo "make figures        the measurements, with their limits on speed (BUDGET, ONLY)"
	@echo "make soak-list      the results and the verdict of soak (SUITE=release-check or figures)"
	@echo "make chaos          one step at full depth, as are make split-test and others (ARGS=--help)"
	@echo
	@echo "make web            build chat, console and TypeScript SDK into web/dist"
	@echo "make wasm           build the WebAssembly module of encryption, then web/dist"
	@echo "make reference      generate docs/reference"
	@echo "make sizing         recompute the sizing page (make sizing-measure: with new unit costs)"
	@echo "make web-figures    run the browser tests at full size, and renew the pictures in docs/"
	@echo "make release        check advisories, and write all archives into dist/"
	@echo
	@echo "STENTOR_BIN=PATH gives release and the steps of the three suites a prebuilt binary."

setup:
	@scripts/setup.sh

dev: setup
	@. scripts/env.sh && scripts/cargo.sh build -p stentor-cli --bin stentor && mkdir -p bin && ln -sf $(DEV) bin/stentor

build: setup
	@$(SOURCE_ENV) && cargo build --profile dist --locked -p stentor-cli && echo $(DIST)

run: dev
	@exec bin/stentor dev --demo $(ARGS)

test:
	@scripts/setup.sh test && scripts/test.sh

test-changed:
	@scripts/setup.sh test && scripts/test.sh changed $(BASE)

test-rust test-clients:
	@scripts/setup.sh test && scripts/test.sh $(@:test-%=%)

one: setup
	@scripts/cargo.sh nextest --profile one -p stentor-$(or $(CRATE),$(error name a crate, as in CRATE=engine)) \
	  $(if $(TEST),--test $(TEST),--lib) -- $(T) $(ARGS)

web:
	@scripts/web.sh build

wasm:
	@scripts/wasm.sh && scripts/web.sh build

reference: dev
	@scripts/setup.sh verify && . scripts/env.sh && STENTOR_BIN=$(DEV) scripts/reference.sh generate

deploy-check: dev
	@scripts/setup.sh test && tests/deploy-check.sh

release: $(if $(STENTOR_BIN),,build)
	@scripts/setup.sh verify && . scripts/env.sh && scripts/release.py $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

# tests/soak/steps.toml has the commands of the three suites, and of the targets that run a part of them.
SOAK = { command -v python3 >/dev/null || scripts/setup.sh verify; } && PYTHONPATH=tests exec python3 tests/soak/soak.py

soak figures release-check: setup
	@$(SOAK) --suite $@ $(if $(BUDGET),--budget $(BUDGET)) $(addprefix --only ,$(ONLY)) -- $(if $(ONLY),$(ARGS))

soak-list:
	@$(SOAK) --list $(addprefix --suite ,$(SUITE))

%-test: setup
	@$(SOAK) --only $@ -- $(ARGS)

web-figures sizing-measure: export STENTOR_WRITE_DOCS = 1
chaos fault-table web-figures sizing-measure: setup
	@$(SOAK) --only $@ -- $(ARGS)

sizing:
	@PYTHONPATH=tests python3 tests/scale/sizing.py

verify:
	@scripts/setup.sh verify && scripts/verify.sh

fix: setup
	@cargo fmt --all && scripts/cargo.sh clippy --fix --allow-dirty --allow-staged --all-targets
	@scripts/web.sh fix

# The baselines are examples of the crates that own what they use; they lie beside the binary.
peers: setup
	@$(SOURCE_ENV) && cargo build --profile dist --locked -p stentor-cli --features peers && \
	  cargo build --profile dist --locked -p stentor-transport --example bare_quic && \
	  cargo build --profile dist --locked -p stentor-raft-store --example raw_baseline && scripts/peers.sh

bench: setup
	@$(SOURCE_ENV) && cargo build --profile dist --locked -p stentor-cli && \
	  exec $(DIST) bench $(if $(ARGS),$(ARGS),send --local)
