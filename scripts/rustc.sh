#!/usr/bin/env bash
# What `cargo.sh` calls instead of the compiler. Unit tests compile their whole crate a second time and then run for seconds, so
# they are not optimised; a profile of cargo cannot say that. Must never change how a library or a binary is compiled.
if [[ " $* " == *" --test "* && " $* " =~ /src/(lib|main)\.rs\  ]]; then
  exec "$@" -C opt-level=0
fi
exec "$@"
