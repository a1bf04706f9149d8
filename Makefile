# The entry point for building, testing and measuring. `make help` lists the targets.
.DEFAULT_GOAL := help
CARGO ?= cargo
# All targets build all packages with the same features, so that no package is compiled twice. Cargo uses the features of the
# tests only if a test is among the things to build, so BUILD names the smallest test program.
# Only `test-export` and clippy compile the exporter, with Apache's crates for Parquet and Iceberg.
PACKAGES = --workspace --exclude thalweg-export --all-features
TEST = $(CARGO) test $(PACKAGES)
BUILD = $(CARGO) build $(PACKAGES) --bin thalweg --test tidy
TEST_EXPORT = $(CARGO) test --package thalweg-export --all-features
# How many times as much the random tests do, and from which seed on; see docs/internals/testing.md.
ifdef N
export N
endif
ifdef SEED
export SEED
endif
ifdef MINUTES
export MINUTES
endif
# The workers of each broker that does not set `worker_threads`. Tokio's variable also reaches brokers of the previous release.
ifdef THREADS
export TOKIO_WORKER_THREADS := $(THREADS)
endif

.PHONY: help demo demo-cluster demo-console run test test-integration test-slow test-export defects verify lint fix examples reference sim flips damage sim-cluster sim-seed sim-quorum chaos month failover memory upgrade-test isr-model book words release package package-check image image-test testcontainers-image testcontainers-test helm-check cross bench bench-all bench-hostile audit dump-tool metrics-check browser-test oidc-check api-check screenshot fuzz fuzz-guided kafka-oracle kafka-diff kafka-clients kafka-defaults kafka-erased kafka-record kafka-tools kafka-suite franz-go migrate mirror-maker connect diagnoses schema-registry exactly-once standby-kills queue-kills trash-clients registry-kills tiering-kills real-stores tables

# The targets that a contributor needs, in the order in which `make help` begins with them.
EVERYDAY := demo run test test-integration test-slow test-export lint fix verify reference book bench
DESCRIBE = sed -E 's/:.*\#\# /\t/' | expand -t 22

help:
	@echo 'Everyday targets:'
	@for target in $(EVERYDAY); do grep -h "^$$target:.*## " $(MAKEFILE_LIST); done | $(DESCRIBE)
	@echo
	@echo 'Further targets; docs/internals/testing.md says which a change needs:'
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | grep -v $(patsubst %,-e ^%:,$(EVERYDAY)) | $(DESCRIBE)
	@echo 'bench-NAME: ## run benches/NAME.sh, whose first lines describe it: $(BENCHMARKS)' | $(DESCRIBE)

demo: ## build, then see real events flow through a broker that is killed and restarted, and through a group
	@$(BUILD)
	@target/debug/thalweg demo

# With DEFECT=ack-before-followers the brokers lose acknowledged events on purpose, and the demo has to end with 1.
demo-cluster: ## three brokers replicate real events while their leaders are killed, paused and cut off; a fourth takes its share
	@$(BUILD)
	@$(if $(DEFECT),THALWEG_DEFECT=$(DEFECT)) target/debug/thalweg demo --brokers 3

demo-console: ## three brokers with live events, groups, a queue, a schema and a tiered topic, to explore in the browser
	@$(BUILD)
	@target/debug/thalweg demo --console

run: ## run a broker on 127.0.0.1:9092 with its data in ./thalweg-data
	@$(BUILD)
	@target/debug/thalweg serve

test: ## the unit tests, and a short proof of each guarantee: kills, power cuts, simulated clusters
	@CARGO="$(CARGO)" scripts/run-tests.sh --short

test-integration: ## the other quick tests: real clusters, Kafka's protocol, the client, the commands and the console
	@CARGO="$(CARGO)" scripts/run-tests.sh --integration

test-slow: ## the other tests: long proofs, and those that need root or another program; TESTS='power_cut chaos' selects some
	@CARGO="$(CARGO)" scripts/slow-tests.sh $(TESTS)

test-export: ## the tests of the exporter, which the other targets do not compile
	@$(BUILD)
	$(TEST_EXPORT) -- --include-ignored

defects: ## every planted defect must break its named guarantee, and its control must pass
	@CARGO="$(CARGO)" scripts/run-tests.sh defect
	@CARGO="$(CARGO)" scripts/slow-tests.sh defect

verify: test test-integration test-slow test-export lint ## all tests, format, lints, docs; it only reads

lint: ## format, lints and docs, without the tests
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-features --all-targets -- -D warnings
	CARGO="$(CARGO)" scripts/client-features.sh
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc $(PACKAGES) --no-deps --quiet
	CARGO="$(CARGO)" python3 -B scripts/client-api/check.py
	CARGO="$(CARGO)" python3 -B scripts/client-api/check_test.py
	python3 -B benches/report/report_test.py
	python3 -B scripts/manual/check_test.py
	python3 -B scripts/manual/check.py
	python3 -B scripts/manual/book.py --if-available
	python3 -B scripts/examples/regions_test.py
	python3 -B scripts/examples/services_test.py
	python3 -B scripts/examples/check.py
	scripts/lint.sh
	scripts/lint-deploy.sh

fix: ## format, and apply what the lints can mend themselves
	$(CARGO) fmt --all
	$(CARGO) clippy --workspace --all-features --all-targets --fix --allow-dirty --allow-staged

# Without the filters, BLESS would also rewrite the golden files that pin released formats.
reference: ## rewrite the generated pages of the manual, and config/broker.toml, from the code
	BLESS=1 $(TEST) --lib --test config --test codecs -- reference:: native::generated \
		sample_file_matches_the_settings page_has_the_table_of_counterparts
	BLESS=1 $(TEST_EXPORT) --lib -- reference::

book: ## the manual as a book with search, in target/book; needs Python, and mdBook or micromamba
	@python3 -B scripts/manual/book.py

words: ## count the handwritten words of each part of the manual
	@python3 -B scripts/manual/words.py

examples: ## run the tests and services of examples/, and compare them with their pages; needs Python, Java, Maven, Go and Node; ONLY=go selects one, BLESS=1 rewrites the pages
	@$(BUILD) --example shop
	@python3 -B scripts/examples/check.py --run target/debug/thalweg $(if $(BLESS),--write) $(ONLY)

sim: ## the simulated crashes: make sim N=1000000 SEED=7
	$(TEST) --test storage -- --include-ignored --nocapture crash:: model::

flips: ## every bit of every batch header and side file of a replica, flipped in turn; STEP=10 takes every tenth
	STEP=$(or $(STEP),1) $(TEST) --lib -- --include-ignored --nocapture flips::every_nth

damage: ## each kind of file is lost or wrong, on one of three brokers and on a single broker: make damage CELLS='three metadata/' SEED=7
	CELLS='$(or $(CELLS),all)' $(TEST) --test tools -- --include-ignored --nocapture damaged_files_heal

# N chooses the number of faults instead of the time.
chaos: ## every kind of fault on three brokers, and a checker for all that their clients see: make chaos MINUTES=5 SEED=7; ALL=1 secures them, and runs all features
	ROOT=$$([ $$(id -u) = 0 ] || echo no) $(TEST) --test tools -- --include-ignored --nocapture chaos::

month: ## one broker and three live through 30 days of ordinary events, with a fast clock: make month N=20 SEED=7
	N=$(or $(N),1) $(TEST) --test tools -- --include-ignored --nocapture month::month_

failover: ## how long writes stop when a leader is killed, paused or cut off: make failover N=50
	$(TEST) --test tools -- --include-ignored --nocapture writes_stop_briefly

standby-kills: ## a standby of three brokers follows while brokers and copiers are killed, and takes over: make standby-kills N=10
	N=$(or $(N),10) $(TEST) --test tools -- --include-ignored --nocapture cluster::standby::

registry-kills: ## rival schemas are registered at three brokers while their leader is killed: make registry-kills N=20
	N=$(or $(N),20) $(TEST) --test tools -- --include-ignored --nocapture registry::registrations

# With N below 20 the bounded lists of past changes are not full yet, so the test has to allow growth.
memory: ## the heap of three brokers must stop growing while 4,000 topics are created and deleted
	N=$(or $(N),20) $(TEST) --test cost -- --include-ignored --nocapture memory::

# The first run builds the previous release from the history. OLD_THALWEG names a binary to use instead.
upgrade-test: ## brokers of the previous release and of this build in one cluster, under load; the migration of older metadata
	old=$$(scripts/earlier-release.sh) && \
	OLD_THALWEG=$$old $(TEST) --test broker --test tools -- --include-ignored --nocapture upgrade::

# From a thousand histories on an optimised build, which takes longer, pays.
OPTIMISED := $(shell test 0$(N) -ge 1000 && echo --release)
sim-cluster: export CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS = true
sim-cluster: export CARGO_PROFILE_RELEASE_LTO = off
sim-cluster: export CARGO_PROFILE_RELEASE_CODEGEN_UNITS = 4
sim-cluster: ## three to five simulated brokers under every kind of fault: make sim-cluster N=1000 SEED=7; MOVES=1, TRANSACTIONS=1, QUEUES=1, TIERING=1 and MIRRORS=1 add those, and MIXED=1 all of them; VALIDATION=1 validates schemas
	$(TEST) $(OPTIMISED) --test sim -- --include-ignored --nocapture --exact random::histories

sim-seed: ## find a simulated history that reveals a planted defect: make sim-seed DEFECT=KeepSessions
	DEFECT=$(or $(DEFECT),all) $(TEST) --test sim -- --include-ignored --nocapture defects::seeded

sim-quorum: ## the real quorum of three brokers in a simulated network: make sim-quorum N=1000 SEED=7
	$(TEST) --test metadata -- --include-ignored --nocapture voters_agree

isr-model: ## every schedule of the rules on replication, N million states each: make isr-model N=20, or RULE=Joining
	RULE=$(RULE) $(TEST) --test broker -- --include-ignored --nocapture isr_model::

# Half of it for the decoders, half for the live port.
SECONDS ?= 60
fuzz: ## every decoder and the live port under hostile bytes: make fuzz SECONDS=60 SEED=7
	FUZZ_SECONDS=$$(( $(SECONDS) / 2 )) $(TEST) --test fuzz -- --include-ignored --nocapture
	FUZZ_SECONDS=$$(( $(SECONDS) / 2 )) $(TEST) --test tools -- --include-ignored --nocapture hostile::
	@scripts/fuzz-guided.sh $(SECONDS) --if-built

fuzz-guided: ## decoders under libFuzzer, guided by coverage; needs a C++ compiler: make fuzz-guided SECONDS=600
	@scripts/fuzz-guided.sh $(SECONDS)

metrics-check: ## a real Prometheus over a broker under load, every alert, every query of the dashboard
	@scripts/debian-package.sh prometheus prometheus promtool
	$(TEST) --test tools --test timelines -- --include-ignored --nocapture prometheus:: alerts_fire_in_time

# With THALWEG=FILE, these four take a program that is built.
browser-test: ## the console's tasks on three brokers, with and without login; needs Chromium and Python
	@$(if $(THALWEG),,$(BUILD))
	@python3 -B scripts/console/browser_test.py

oidc-check: ## the console's login at a real OIDC provider; needs Chromium, Python, Node and OpenSSL
	@$(if $(THALWEG),,$(BUILD))
	@python3 -B scripts/console/real_provider.py

api-check: ## Schemathesis against the OpenAPI document; needs Python: make api-check N=50 SEED=7
	@$(if $(THALWEG),,$(BUILD))
	@python3 -B scripts/console/api_check.py

screenshot: ## the README's picture of the console; needs Chromium and Python, and three minutes
	@$(if $(THALWEG),,$(BUILD))
	@python3 -B scripts/console/screenshot.py

release: ## the optimised binary, in target/release
	$(CARGO) build --release --package thalweg

package: ## a tarball, a Debian package and a Python wheel with both static programs, in target/dist: make package TARGET=aarch64-unknown-linux-musl
	@CARGO="$(CARGO)" packaging/package.sh $(TARGET)

package-check: ## install, run, upgrade and remove those packages in a new Debian; needs root, debootstrap and systemd-nspawn
	@packaging/package-check.sh

image: ## the container image `thalweg`; needs Docker, Podman or Buildah: make image TARGET=aarch64-unknown-linux-musl
	@CARGO="$(CARGO)" packaging/image.sh $(TARGET)

image-test: ## run that image, with kcat as its client; needs Docker or Podman
	@packaging/image-test.sh

testcontainers-image: image ## the image `thalweg-testcontainers`, for Testcontainers' Kafka modules; pulls Debian's image
	@packaging/testcontainers-image.sh

testcontainers-test: ## start that image with the modules for Java and Python; needs Docker or Podman, Java, Maven and Python
	@packaging/testcontainers-test.sh

helm-check: ## repair, roll back and uninstall the Helm chart with a real API server, then run its pods; needs root and micromamba
	@$(BUILD)
	@scripts/helm-check.sh
	@CARGO="$(CARGO)" scripts/slow-tests.sh kubernetes

cross: ## check for macOS, run the demo on arm64 under qemu, and test the fallbacks; STEPS=macos selects one
	@CARGO="$(CARGO)" scripts/cross.sh $(STEPS)

bench: release ## what this machine can do, and what a broker makes of it
	@target/release/thalweg bench machine
	@for workload in produce consume end-to-end mixed; do \
		echo; target/release/thalweg bench $$workload --embedded --record-size 1024 --duration 10s || exit 1; \
	done

bench-all: $(if $(THALWEG),,release) ## measure one build, and write every table of docs/reference/benchmarks.md; 100 minutes on a quiet machine; TRIAL=1 only tries the scripts
	@python3 -B benches/report/measure_all.py

# The first lines of each script say what it measures, and which time, disk and programs it needs.
BENCHMARKS := workloads peers starts scale background moves tiering migration tables partitions search registry http interfaces rust-client erasure
.PHONY: $(BENCHMARKS:%=bench-%)
$(BENCHMARKS:%=bench-%): bench-%:
	@benches/$*.sh

bench-hostile: ## what malformed frames, stalled readers and a consumer of old records cost a producer; needs a quiet machine
	$(CARGO) bench --package thalweg --bench hostile -- $(ONLY)

audit: ## licences and advisories; needs cargo-deny
	$(CARGO) deny check

dump-tool: ## have Kafka's own tool read segments that we wrote, and our tool those that Kafka wrote; needs Java and Maven
	@tools/support/interop/dump-tool.sh

kafka-oracle: ## compare our codecs of Kafka's protocol with Kafka's classes, and our topic settings with its brokers; needs Java and Maven
	@tools/support/interop/oracle.sh
	@tools/support/interop/oracle/settings.sh

kafka-diff: ## send the same random scripts to a real Kafka and to our broker; needs Java and Maven: make kafka-diff N=500 SEED=1
	@CARGO="$(CARGO)" tools/support/interop/diff.sh

kafka-clients: ## twelve Kafka clients against a broker, which is also killed: make kafka-clients KILLS=20; see docs/internals/testing.md
	@KILLS=$(KILLS) tools/support/interop/clients.sh

kafka-defaults: ## five clients skip no record with their defaults, and Streams, Connect and Flink meet a deleted offset; needs Java, Maven, Go, Node, Python and libfaketime
	@tools/support/interop/defaults.sh

kafka-erased: ## twelve Kafka clients, Streams and Connect read topics with erased records; needs what kafka-clients needs
	@tools/support/interop/erased.sh

kafka-record: ## record real clients and a real Kafka, for the tests that compare our responses; needs `make kafka-clients` first
	@tools/support/interop/record.sh

kafka-tools: ## Kafka's own command-line tools against a broker of ours; needs Java and Maven
	@tools/support/interop/tools.sh

kafka-suite: ## librdkafka's own tests against brokers of ours; needs a C++ compiler: make kafka-suite TESTS='0030 0081'
	@TESTS="$(TESTS)" tools/support/interop/suite.sh

franz-go: ## franz-go's own tests of transactions and share groups against three brokers of ours; needs Go
	@tools/support/interop/suite/franz-go.sh

migrate: ## thalweg migrate moves topics, groups and Kafka Streams from Kafka 2.8, 3.9 and 4.4, under faults, and back; needs what kafka-clients needs
	@$(BUILD)
	@NO_BUILD=1 tools/support/interop/migrate.sh

mirror-maker: ## MirrorMaker 2 moves topics with unusual settings from Kafka 3.9 and 4.4 to a broker of ours; needs Java and Maven
	@tools/support/interop/mirror-maker.sh

connect: ## the manual's page on Connect, with a real PostgreSQL and Debezium; needs Java, Maven and PostgreSQL
	@tools/support/interop/connect.sh

diagnoses: ## eleven real programs under Prometheus: no healthy one is called sick, and four faults alert; needs Java, Maven, Node, Python and an hour; RECORD=1 only records them
	@tools/support/interop/diagnoses.sh $(if $(RECORD),--record)

schema-registry: ## five clients with our schema registry, validation through kills, an import from Apicurio, and the oracles; needs Java, Maven, Python, Node and Go; STEPS=clients selects one
	@$(BUILD) --example typed_formats
	@tools/support/interop/schema-registry.sh $(STEPS)

exactly-once: ## Streams, Connect, Flink and our example copy records through kills; needs Java and Maven: make exactly-once KILLS=3
	@KILLS=$(KILLS) tools/support/interop/exactly-once.sh

queue-kills: ## Java, librdkafka, franz-go, our worker and curl share an ordered queue through kills; needs Java, Maven and Go: make queue-kills KILLS=3
	@KILLS=$(KILLS) tools/support/interop/queue.sh

trash-clients: ## Java, librdkafka and franz-go run while their topics are deleted, restored or created again; needs Java, Maven, Go and Python
	@tools/support/interop/trash.sh

tiering-kills: ## four clients read ten times what three brokers' disks hold, after kills; needs Java, Maven, Go and SeaweedFS
	@KILLS=$(KILLS) tools/support/interop/tiering.sh

real-stores: ## the drill, each way back of tiered storage and an erasure against MinIO and Azurite; needs micromamba, Node and OpenSSL
	@scripts/real-stores.sh

tables: ## DuckDB, pyiceberg and Java read what two exporters wrote through kills; needs Java, Maven and micromamba; PLACES=folder selects one
	@tools/support/interop/tables.sh $(PLACES)
