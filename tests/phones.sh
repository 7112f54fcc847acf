#!/usr/bin/env bash
# Installs the device SDKs into empty projects, with the manual's example and the checks.
#   kotlin  builds that project, and prints its class path for web/tests/phones.spec.ts
#   swift   builds and runs it in a Debian 13 root, with the scenarios of tests/devices; it needs root
#   battery counts the packets of an idle and of a paused Kotlin client
#   android runs the API-level check, R8 and Robolectric on the Kotlin SDK
#   targets type-checks the native library for Android and iOS; it needs micromamba and Clang
# shellcheck source=scripts/phones.sh
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/phones.sh"

# The first code block of a language in the manual.
example() { awk -v start="\`\`\`$1" '$0 == start { on = 1; next } on && /^```/ { exit } on' docs/sdks/phones.md; }

# The commits whose manual has these examples.
released=cli/stentor/tests/released
releases() { printf '%s\n' "$released"/*/programs | cut -d/ -f5; }

kotlin() {
  local project=$cache/phones/project library stamp commit
  library=$(dev_library)
  stamp=$(example kotlin | digest - "$library" {scripts,tests}/phones.sh clients/kotlin/{pom.xml,generated/*.kt} \
    clients/kotlin/{src/main/kotlin/stentor,consumer/src/main/kotlin}/*.kt clients/kotlin/consumer/pom.xml \
    "$released"/*/programs/Example.kt)
  if [ "$(cat "$project/stamp" 2>/dev/null)" != "$stamp" ]; then
    package_kotlin "$library" "$scratch"
    maven install:install-file "-Dfile=$scratch/$name.jar" "-DpomFile=$scratch/$name.pom"
    rm -rf "$project" && cp -R clients/kotlin/consumer "$project"
    example kotlin >"$project/src/main/kotlin/Example.kt"
    for commit in $(releases); do cp "$released/$commit/programs/Example.kt" "$project/src/main/kotlin/Example_$commit.kt"; done
    maven --file "$project/pom.xml" "-Dstentor.version=$version" kotlin:compile dependency:build-classpath \
      -Dmdep.outputFile=classpath
    echo "$stamp" >"$project/stamp"
  fi
  echo "$project/target/classes:$(cat "$project/classpath")"
}

root=$cache/swift-6.0.3

# Runs a command in the Debian root. Its mounts end with it.
# shellcheck disable=SC2016 # for the inner shell
enter_root=(unshare --mount sh -c 'mount -t proc proc "$0/proc" && mount --bind "$1" "$0/mnt" && shift && exec chroot "$0" "$@"'
  "$root" "$scratch" env --chdir=/mnt PATH=/usr/bin:/usr/sbin:/usr/libexec/swift/bin HOME=/root LC_ALL=C.UTF-8)
in_root() { "${enter_root[@]}" "$@"; }

# Debian 12 has no Swift compiler.
install_swift() {
  [ ! -f "$root/complete" ] || return 0
  export DEBIAN_FRONTEND=noninteractive
  command -v debootstrap >/dev/null || apt-get install -y -qq --no-install-recommends debootstrap
  rm -rf --one-file-system "$root"
  debootstrap --variant=minbase trixie "$root" >/dev/null
  in_root apt-get install -y -qq --no-install-recommends ca-certificates swiftlang swiftlang-dev libc6-dev libstdc++-14-dev >/dev/null
  in_root apt-get clean
  touch "$root/complete"
}

# prints_example PROGRAM EXPECTED_FILE VARIABLES…
prints_example() {
  in_root env "${@:3}" timeout 180 "consumer/.build/debug/$1" | diff - "$2"
}

stentor=${STENTOR_BIN:-$target/debug/stentor}
field() { python3 -c "import json, sys; c = json.load(sys.stdin); print($1)" <"$STENTOR_DIR/cluster.json"; }
gateway() { field 'next(n["quic"] for n in c["nodes"] if n["role"] == "gateway")'; }

start_cluster() {
  [ -n "${STENTOR_BIN:-}" ] || scripts/cargo.sh build --quiet -p stentor-cli --bin stentor
  export STENTOR_DIR=$scratch/cluster
  trap '"$stentor" cluster down >/dev/null; rm -rf "$scratch"' EXIT
  "$stentor" cluster up --brokers 1 --gateways 1 --shards 2 >/dev/null
  "$stentor" admin config set encryption.mode=allow >/dev/null
  cp "$(field 'c["ca"]')" "$scratch/ca.pem"
}

battery() {
  local classes
  classes=$(kotlin)
  start_cluster
  step "packets of an idle phone" env --chdir="$scratch" CA=ca.pem "GATEWAY=$(gateway)" \
    "ida_phone=$("$stentor" token --user ida --device phone)" java -cp "$classes" checks.MainKt battery
}

# fetch ARTIFACT: prints the path of its file.
fetch() {
  local folder=$cache/phones/artifacts/${1//:/_}
  [ -d "$folder" ] || maven dependency:copy "-Dartifact=$1" "-DoutputDirectory=$folder"
  echo "$folder"/*
}

shrinks() {
  mkdir "$scratch/dex" && jar --create --file "$scratch/sdk.jar" -C "$1/target/classes" . || return
  java -cp "$(fetch com.android.tools:r8:8.13.19)" com.android.tools.r8.R8 --release --min-api 24 \
    --lib "$(dirname "$(dirname "$(readlink -f "$(command -v java)")")")" \
    --lib "$(fetch org.robolectric:android-all:7.0.0_r1-robolectric-r1)" --pg-conf clients/kotlin/android/proguard.txt \
    --output "$scratch/dex" "$scratch"/{sdk.jar,jna/classes.jar} "$1"/target/dependency/{kotlin,annotations}*.jar
}

robolectric() {
  local project=$scratch/robolectric aar
  cp -R clients/kotlin/robolectric "$project"
  maven --file "$project/pom.xml" "-Dstentor.version=$version" kotlin:compile dependency:copy-dependencies || return
  for aar in "$project"/target/dependency/*.aar; do unzip -p "$aar" classes.jar >"$aar.jar"; done
  mkdir "$project/systems"
  ln -s "$(fetch org.robolectric:android-all:7.0.0_r1-robolectric-r1)" "$project"/target/dependency/android-all-*.jar "$project/systems"
  java -cp "$project/target/classes:$project/target/dependency/*" -Drobolectric.offline=true \
    -Drobolectric.usePreinstrumentedJars=false "-Drobolectric.dependency.dir=$project/systems" \
    org.junit.runner.JUnitCore LifeCycleTest
}

check_android() {
  local sdk=$cache/phones/sdk
  kotlin >/dev/null
  maven --file "$sdk/pom.xml" dependency:copy-dependencies
  unzip -q "$(fetch "net.java.dev.jna:jna:$(basename "$sdk"/target/dependency/jna-*.jar .jar | cut -c5-):aar")" -d "$scratch/jna"
  step "Android's API level 24" maven --file "$sdk/pom.xml" org.codehaus.mojo:animal-sniffer-maven-plugin:1.29.1:check \
    -Danimal.sniffer.signature=net.sf.androidscents.signature:android-api-level-24:7.0_r2
  step "JNA on pages of 16 KB" fits_large_pages "$scratch/jna/jni/arm64-v8a/libjnidispatch.so"
  step "R8" shrinks "$sdk"
  step "Robolectric" robolectric
}

# No NDK or Apple SDK is needed, because C files become empty objects and `cargo check` links nothing.
# The toolchain is the newest of conda-forge, which has no standard library for these targets.
targets() {
  local rust=1.96.0 triple
  local prefix=$cache/rust-phones-$rust
  [ -x "$prefix/bin/cargo" ] ||
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge --no-deps "rust=$rust" \
      rust-{src,std-x86_64-unknown-linux-gnu}"=$rust"
  mkdir -p "$prefix/iPhoneOS.sdk"
  cat >"$prefix/cc" <<'END'
#!/bin/sh
case " $* " in *" -c "*) ;; *) exec clang "$@" ;; esac
while [ $# -gt 0 ]; do [ "$1" != -o ] || : >"$2"; shift; done
END
  chmod +x "$prefix/cc"
  for triple in aarch64-linux-android aarch64-apple-ios; do
    step "types for $triple" env -u CARGO_BUILD_RUSTFLAGS -u RUSTC_WRAPPER "PATH=$prefix/bin:$PATH" "TARGET_CC=$prefix/cc" TARGET_AR=ar \
      "SDKROOT=$prefix/iPhoneOS.sdk" IPHONEOS_DEPLOYMENT_TARGET=15.0 RUSTC_BOOTSTRAP=1 \
      cargo check -Zbuild-std --ignore-rust-version --quiet --locked -p stentor-ffi --target "$triple" --target-dir "$cache/phones/target"
  done
}

swift() {
  local library settings user commit token
  [ "$(id -u)" = 0 ] || { echo "check Swift ... skipped: it needs root" && return; }
  install_swift
  library=$(dev_library)
  package_swift "$library" "$scratch"
  rm -r "$scratch/Stentor" && tar -xzf "$scratch"/stentor-swift-*.tar.gz -C "$scratch"
  cp -R clients/swift/{consumer,.swift-format} "$scratch"
  mkdir "$scratch/consumer/Sources/Example" && example swift >"$scratch/consumer/Sources/Example/main.swift"
  step "Swift format" in_root sh -c \
    'find Stentor consumer -name "*.swift" ! -name Generated.swift -exec swift-format lint --strict {} +'
  for commit in $(releases); do
    install -D -m 644 "$released/$commit/programs/main.swift" "$scratch/consumer/Sources/Example_$commit/main.swift"
  done
  in_root swift build --package-path consumer

  start_cluster
  settings=(CA=ca.pem "GATEWAY=$(gateway)")
  # A device can register only with a provider that the app has. Its address stays on this machine.
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$scratch/AuthKey_KEY1234567.p8"
  "$stentor" admin push set-apns "$scratch/AuthKey_KEY1234567.p8" --team-id TEAM123456 --topic org.example.chat \
    --url "https://${settings[1]#GATEWAY=}" >/dev/null
  token=TOKEN=$("$stentor" token --user ann --device phone)
  example text >"$scratch/example.txt"
  step "Swift example" prints_example Example "$scratch/example.txt" "${settings[@]}" "$token"
  for commit in $(releases); do
    step "Swift example of $commit" prints_example "Example_$commit" "$released/$commit/programs/example.txt" \
      "${settings[@]}" "$token"
  done
  for user in carol dave; do settings+=("TOKEN_$user=$("$stentor" token --user "$user" --device phone)"); done
  step "Swift checks" in_root env "${settings[@]}" timeout 180 consumer/.build/debug/Checks
  step "scenarios of the Swift SDK" env PYTHONPATH=tests "STENTOR_BIN=$stentor" "DRIVERS_DIR=$scratch" \
    "DRIVER_SWIFT=${enter_root[*]@Q} consumer/.build/debug/Driver" \
    "$(scripts/python.sh)" -m pytest -q --tb=short -p no:cacheprovider tests/devices
}

case ${1:-}:$# in
  kotlin:1 | swift:1 | battery:1 | targets:1) "$1" ;;
  android:1) check_android ;;
  *) sed -n '2,7s/^# //p' tests/phones.sh >&2 && exit 2 ;;
esac
exit "$failed"
