# What people and CI call. Everything real is in scripts/, so that each step can be run alone too.
SHELL := bash

# The binary of the dev profile, and the one that is shipped and measured (Cargo.toml).
DEV = "$$CARGO_TARGET_DIR/debug/stentor"
DIST = "$$CARGO_TARGET_DIR/dist/stentor"
# What is shipped and measured links RocksDB from source.
SOURCE_ENV = export STENTOR_PREBUILT=0 && . scripts/env.sh

.PHONY: help setup dev build run test one web wasm web-figures deploy-check alerts-test cluster-test compose-test release soak upgrade-test verify fix bench peers chaos
help:
	@echo "make run [ARGS=…]  build, start a cluster in one process, replay real conversations, prove the result"
	@echo "                   (ARGS=--exit ends after that; ARGS is passed on to 'stentor dev --demo')"
	@echo "make dev           build the binary quickly, as bin/stentor"
	@echo "make build         build the binary as it is shipped and print where it is"
	@echo "make test          all checks and all tests"
	@echo "make one CRATE=engine [TEST=NAME] [T=FILTER]  the unit tests of a crate, or its tests/NAME, that match FILTER"
	@echo "make web           build chat, console and TypeScript SDK into web/dist, which the binary embeds"
	@echo "make wasm          build the WebAssembly module of end-to-end encryption, then web/dist"
	@echo "make web-figures   the browser tests at full size, with their time limits; renews the pictures in docs/"
	@echo "make deploy-check  check the chart, the image and the other files in deploy/, without a cluster"
	@echo "make alerts-test   make faults in a real cluster and see the right alerts fire, as root (ARGS='--only disk')"
	@echo "make cluster-test  install the chart in a Kubernetes cluster; upgrade, scale and kill it, change its ports, lose its volumes"
	@echo "                   (ARGS='IMAGE:TAG OTHER:TAG'; from where Services are reachable by name)"
	@echo "make compose-test  build the Dockerfile's image from a binary, start it with Compose and send messages (needs Docker)"
	@echo "make release       check security advisories; write binary, image, chart and SDK archives with checksums into dist/"
	@echo "                   (these three take a prebuilt binary as STENTOR_BIN=PATH)"
	@echo "make soak          what takes too long for every change: 1,000 simulated seeds, fuzzing, make chaos,"
	@echo "                   and the targets for splits, files, feed, Kafka, push, calls and search"
	@echo "make scale-test    check that costs do not grow with the data; needs 30 GB of disk (ARGS=--help: all options)"
	@echo "make trickle-test  compare 256 shards with 16, and lone messages and failover with an older binary (ARGS='--old PATH')"
	@echo "make devices-test  connect 100,000 devices and kill a gateway (ARGS='--devices 5k'; ARGS=--help: all options)"
	@echo "make sizing        recompute docs/operations/sizing.md; make sizing-measure measures its unit costs first"
	@echo "make inbox-test    measure the server CPU of the first inbox page of 5,000 conversations (ARGS=--help: all options)"
	@echo "make directory-test  measure directory searches at 10,000 and 100,000 users (ARGS=--help: all options)"
	@echo "make search-test   measure message search with a million messages (ARGS='--messages 50k --data DIR'; ARGS=--help: all)"
	@echo "make push-test     notify a group of 10,000, and count the log entries"
	@echo "make calls-test    the browser tests of calls, also those through a real LiveKit, which it builds once"
	@echo "make bots-test     bots on python-telegram-bot and grammY; the time that Telegram's Bot API adds to a send"
	@echo "make backends-test the Go and Python SDKs from a git URL; all backend SDKs at a gateway that goes silent"
	@echo "make xmpp-test     aioxmpp's tests against Stentor and Prosody; XMPP through splits, restores and killed nodes"
	@echo "make encryption-test  20 encrypting devices under kills; the times to send, add and join at up to 500 devices"
	@echo "make phones-test   compile and run the Swift SDK in a Debian 13 root, as root; it downloads the compiler once"
	@echo "make presence-test simulate presence for 10 million users; needs 12 GB (STENTOR_PRESENCE_USERS=1000000: fewer)"
	@echo "make flood-test    compare the other users' p99 with and without one user who floods under the preset for people"
	@echo "make files-test    upload through killed gateways to a folder and to SeaweedFS; measure memory and download rate"
	@echo "make feed-test     kill feed consumers, workers and leaders under load; measure the feed's CPU (ARGS=--help: all options)"
	@echo "make kafka-test    run the Kafka sink against a real broker (needs Java 17 and Maven)"
	@echo "make opensearch-test  run the search cases on a real OpenSearch, which comes from conda-forge"
	@echo "make rebuild-test  rebuild the search index after kills, imports, an expired feed and a change of cluster"
	@echo "make split-test    split 4 shards into 64 under kills; measure the longest wait of a send, also on a shard of 1 GB"
	@echo "make upgrade-test  upgrade a cluster of each release, node by node, under load"
	@echo "make chaos         kill real processes under load and judge what clients were promised"
	@echo "                   (ARGS='brokers --json': one run, for programs; ARGS=--help: all options)"
	@echo "make peers         install the servers that 'stentor bench peers' sets beside ours, build their clients in"
	@echo "make bench [ARGS=…]  measure a cluster under load (ARGS='fanout --local --devices 1000'; ARGS=--help: all)"
	@echo "make verify        read-only checks: format, lints, licences"
	@echo "make fix           format and apply what clippy can mend by itself"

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

one: setup
	@scripts/cargo.sh test -p stentor-$(or $(CRATE),$(error name a crate, as in CRATE=engine)) \
	  $(if $(TEST),--test $(TEST),--lib) -- $(T) $(ARGS)

web:
	@scripts/web.sh build

wasm:
	@scripts/wasm.sh && scripts/web.sh build

web-figures: build
	@scripts/setup.sh test && . scripts/env.sh && STENTOR_BIN=$(DIST) scripts/web.sh figures

deploy-check: dev
	@scripts/setup.sh test && tests/deploy-check.sh

cluster-test: $(if $(STENTOR_BIN),,dev)
	@scripts/web.sh sdk && . scripts/env.sh && tests/deploy/cluster.py $(or $(STENTOR_BIN),$(DEV)) $(ARGS)

compose-test: $(if $(STENTOR_BIN),,dev)
	@scripts/web.sh sdk && . scripts/env.sh && tests/deploy/compose.py $(or $(STENTOR_BIN),$(DEV)) $(ARGS)

release: $(if $(STENTOR_BIN),,build)
	@scripts/setup.sh verify && . scripts/env.sh && scripts/release.py $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

soak: setup
	@STENTOR_SEEDS=$${STENTOR_SEEDS:-0..1000} scripts/cargo.sh test --test simulation -- --nocapture
	@STENTOR_SEEDS=0..500 scripts/cargo.sh test --test store operations::
	@tests/fuzz.sh
	@scripts/oldest-rust.sh
	@scripts/setup.sh test && scripts/web.sh browser --grep @soak
	@$(MAKE) chaos
	@$(MAKE) split-test
	@$(MAKE) files-test
	@$(MAKE) feed-test
	@$(MAKE) kafka-test
	@$(MAKE) push-test
	@$(MAKE) calls-test
	@$(MAKE) bots-test
	@$(MAKE) xmpp-test
	@$(MAKE) backends-test
	@$(MAKE) encryption-test
	@$(MAKE) phones-test
	@$(MAKE) presence-test
	@$(MAKE) opensearch-test
	@$(MAKE) rebuild-test
	@$(MAKE) search-test
	@. scripts/env.sh && STENTOR_BIN=$(DIST) tests/oidc.sh keycloak
	@scripts/setup.sh test && . scripts/env.sh && STENTOR_BIN=$(DIST) tests/deploy-check.sh

# Takes about 10 minutes.
alerts-test: build
	@. scripts/env.sh && tests/deploy/alerts.py $(ARGS) $(DIST)

.PHONY: scale-test
scale-test: build
	@. scripts/env.sh && exec python3 -B tests/scale/main.py $(DIST) $(ARGS)

.PHONY: inbox-test
inbox-test: build
	@. scripts/env.sh && exec python3 -B tests/scale/inbox.py $(DIST) $(ARGS)

.PHONY: directory-test
directory-test: build
	@. scripts/env.sh && exec python3 -B tests/scale/directory.py $(DIST) $(ARGS)

.PHONY: search-test
search-test: $(if $(STENTOR_BIN),,build)
	@. scripts/env.sh && exec python3 -B tests/scale/search.py $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

# The large shard needs 10 GB of disk.
.PHONY: split-test
split-test: setup
	@$(MAKE) chaos ARGS='split split-wait split-large $(ARGS)'
	@scripts/cargo.sh test --test broker --test cli -- --ignored split

.PHONY: trickle-test
trickle-test: $(if $(STENTOR_BIN),,build)
	@. scripts/env.sh && exec python3 -B tests/scale/trickle.py $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

.PHONY: devices-test
devices-test: $(if $(STENTOR_BIN),,build)
	@. scripts/env.sh && exec python3 -B tests/scale/devices.py $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

.PHONY: sizing sizing-measure
sizing:
	@python3 -B tests/scale/sizing.py

sizing-measure: $(if $(STENTOR_BIN),,build)
	@. scripts/env.sh && exec python3 -B tests/scale/sizing.py --measure $(or $(STENTOR_BIN),$(DIST)) $(ARGS)

.PHONY: push-test
push-test: setup
	@STENTOR_PUSH_GROUP=10000 scripts/cargo.sh test --test cli push::large -- --nocapture

.PHONY: calls-test
calls-test:
	@scripts/setup.sh test && livekit=$${STENTOR_LIVEKIT:-$$(scripts/livekit.sh)} && \
	  STENTOR_LIVEKIT=$$livekit scripts/web.sh browser rtc calls $(ARGS) && \
	  STENTOR_FIGURES=1 scripts/web.sh browser calls.spec -g demo

.PHONY: bots-test
bots-test: $(if $(STENTOR_BIN),,build)
	@scripts/setup.sh test && . scripts/env.sh && \
	  STENTOR_BIN=$(or $(STENTOR_BIN),$(DIST)) STENTOR_FIGURES=1 scripts/web.sh browser telegram.spec $(ARGS)
	@. scripts/env.sh && STENTOR_BIN=$(or $(STENTOR_BIN),$(DIST)) STENTOR_FIGURES=1 scripts/web.sh browser bot-webhooks.spec
	@scripts/cargo.sh test --test cli -- --ignored --nocapture --test-threads 1 bot_inbox

.PHONY: backends-test
backends-test: setup
	@scripts/backends.sh soak $(ARGS)

.PHONY: xmpp-test
xmpp-test: $(if $(STENTOR_BIN),,dev)
	@scripts/setup.sh test && tests/xmpp.sh conformance
	@tests/xmpp.sh scenarios test_operations.py
	@STENTOR_XMPP_KILLS=10 scripts/web.sh browser xmpp-clients $(ARGS)

.PHONY: encryption-test
encryption-test: setup
	@STENTOR_SEEDS=0..100 scripts/cargo.sh test -p stentor-mls --lib -- --include-ignored --nocapture groups::
	@scripts/cargo.sh test --test cli -- --ignored --nocapture --test-threads=1 encrypted $(ARGS)

.PHONY: phones-test
phones-test: setup
	@scripts/phones.sh swift

.PHONY: presence-test
presence-test: setup
	@STENTOR_SEEDS=0..300 scripts/cargo.sh test -p stentor-engine --test engine -- gossip::model
	@scripts/cargo.sh test -p stentor-engine --test engine -- --ignored --nocapture gossip::fleet

.PHONY: flood-test
flood-test: build
	@. scripts/env.sh && exec node tests/scale/flood.mjs $(DIST) $(ARGS)

.PHONY: kafka-test
kafka-test: $(if $(STENTOR_BIN),,build)
	@. scripts/env.sh && STENTOR_BIN=$(or $(STENTOR_BIN),$(DIST)) NODE_TIMEOUT=900 scripts/web.sh node tests/kafka/check.mjs

.PHONY: opensearch-test
opensearch-test: setup
	@scripts/opensearch.sh run scripts/cargo.sh test -p stentor-search --lib -- --ignored on_real_opensearch
	@scripts/opensearch.sh run scripts/cargo.sh test -p stentor-cli --test cli -- --ignored on_real_opensearch

.PHONY: rebuild-test
rebuild-test: setup
	@scripts/cargo.sh test -p stentor-cli --test cli -- --ignored the_embedded_index_recovers

.PHONY: feed-test
feed-test: $(if $(STENTOR_BIN),,build)
	@scripts/setup.sh test && . scripts/env.sh && STENTOR_BIN=$(or $(STENTOR_BIN),$(DIST)) tests/feed.sh $(ARGS)

.PHONY: files-test
files-test: $(if $(STENTOR_BIN),,build)
	@scripts/setup.sh test && . scripts/env.sh && STENTOR_BIN=$(or $(STENTOR_BIN),$(DIST)) tests/files.sh $(ARGS)

# Builds the releases once, into a cache outside the clone.
upgrade-test: setup
	@tests/upgrade.sh

verify:
	@scripts/setup.sh verify && scripts/verify.sh

fix: setup
	@cargo fmt --all && scripts/cargo.sh clippy --fix --allow-dirty --allow-staged --all-targets
	@scripts/web.sh fix

# One after the other: the binary under test is compiled as it is shipped, without what only chaos asks of libraries.
chaos: $(if $(STENTOR_BIN),setup,build)
	@. scripts/env.sh && scripts/cargo.sh build -p stentor-chaos --bin stentor-chaos && \
	  STENTOR_BIN=$${STENTOR_BIN:-$(DIST)} exec "$$CARGO_TARGET_DIR/debug/stentor-chaos" $(ARGS)

# The baselines are examples of the crates that own what they use; they lie beside the binary.
peers: setup
	@$(SOURCE_ENV) && cargo build --profile dist --locked -p stentor-cli --features peers && \
	  cargo build --profile dist --locked -p stentor-transport --example bare_quic && \
	  cargo build --profile dist --locked -p stentor-raft-store --example raw_baseline && scripts/peers.sh

bench: setup
	@$(SOURCE_ENV) && cargo build --profile dist --locked -p stentor-cli && \
	  exec $(DIST) bench $(if $(ARGS),$(ARGS),send --local)
