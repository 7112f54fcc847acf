# What people and CI call. Everything real is in scripts/, so that each step can be run alone too.
SHELL := bash

.PHONY: help setup build run test web web-figures deploy-check alerts-test cluster-test soak upgrade-test verify fix bench peers chaos
help:
	@echo "make run [ARGS=…]  build, start a cluster in one process, replay real conversations, prove the result"
	@echo "                   (ARGS=--exit ends after that; ARGS is passed on to 'stentor dev --demo')"
	@echo "make build         build the binary as it is shipped and print where it is"
	@echo "make test          all tests and checks"
	@echo "make web           build chat, console and TypeScript SDK into web/dist, which the binary embeds"
	@echo "make web-figures   the browser tests at full size, with their time limits; renews the pictures in docs/"
	@echo "make deploy-check  check the chart, the image and the other files in deploy/, without a cluster"
	@echo "make alerts-test   make faults in a real cluster and see the right alerts fire, as root (ARGS='--only disk')"
	@echo "make cluster-test  install the chart in a Kubernetes cluster, and upgrade, scale and kill it under load"
	@echo "                   (ARGS='IMAGE:TAG OTHER:TAG'; from where Services are reachable by name)"
	@echo "make soak          what takes too long for every change: 1,000 simulated seeds, then make chaos"
	@echo "make upgrade-test  upgrade a cluster of the first release, node by node, under load"
	@echo "make chaos         kill real processes under load and judge what clients were promised"
	@echo "                   (ARGS='brokers --json': one run, for programs; ARGS=--help: all options)"
	@echo "make peers         install the servers that 'stentor bench peers' sets beside ours, build their clients in"
	@echo "make bench [ARGS=…]  measure a cluster under load (ARGS='fanout --local --devices 1000'; ARGS=--help: all)"
	@echo "make verify        read-only checks: format, lints, licences"
	@echo "make fix           format and apply what clippy can mend by itself"

setup:
	@scripts/setup.sh

# What is shipped and measured has a profile of its own (Cargo.toml).
build: setup
	@. scripts/env.sh && cargo build --profile dist --locked -p stentor-cli && echo "$$CARGO_TARGET_DIR/dist/stentor"

run: setup
	@. scripts/env.sh && cargo build --release --locked -p stentor-cli && \
	  exec "$$CARGO_TARGET_DIR/release/stentor" dev --demo $(ARGS)

test:
	@scripts/setup.sh test && scripts/test.sh

web:
	@scripts/web.sh build

web-figures:
	@scripts/setup.sh test && scripts/web.sh figures

deploy-check:
	@scripts/setup.sh test && . scripts/env.sh && cargo build --release --locked -p stentor-cli && scripts/deploy-check.sh

cluster-test: setup
	@. scripts/env.sh && cargo build --release --locked -p stentor-cli && \
	  scripts/deploy/cluster.py "$$CARGO_TARGET_DIR/release/stentor" $(ARGS)

soak: setup
	@. scripts/env.sh && STENTOR_SEEDS=$${STENTOR_SEEDS:-0..1000} cargo test --release --locked --workspace --test simulation -- --nocapture
	@$(MAKE) chaos

# Takes about 10 minutes.
alerts-test: setup
	@. scripts/env.sh && cargo build --release --locked -p stentor-cli && \
	  scripts/deploy/alerts.py $(ARGS) "$$CARGO_TARGET_DIR/release/stentor"

# Builds the first release once, into a cache outside the clone.
upgrade-test: setup
	@scripts/upgrade.sh

verify: setup
	@scripts/verify.sh

fix: setup
	@. scripts/env.sh && cargo fmt --all && cargo clippy --release --fix --allow-dirty --allow-staged --workspace --all-targets
	@scripts/web.sh fix

# One after the other: the binary under test is compiled as it is shipped, without what only chaos asks of libraries.
chaos: setup
	@. scripts/env.sh && cargo build --profile dist --locked -p stentor-cli && \
	  cargo build --release --locked -p stentor-chaos && \
	  STENTOR_BIN="$${STENTOR_BIN:-$$CARGO_TARGET_DIR/dist/stentor}" exec "$$CARGO_TARGET_DIR/release/stentor-chaos" $(ARGS)

# The baselines are examples of the crates that own what they use; they lie beside the binary.
peers: setup
	@. scripts/env.sh && cargo build --profile dist --locked -p stentor-cli --features peers && \
	  cargo build --profile dist --locked -p stentor-transport --example bare_quic && \
	  cargo build --profile dist --locked -p stentor-raft-store --example raw_baseline && scripts/peers.sh

bench: setup
	@. scripts/env.sh && cargo build --profile dist --locked -p stentor-cli && \
	  exec "$$CARGO_TARGET_DIR/dist/stentor" bench $(if $(ARGS),$(ARGS),send --local)
