#!/usr/bin/env bash
# What `cargo.sh` calls instead of the compiler. Test programs take longer to optimise than to run, so they are not optimised; a
# profile of cargo cannot say that. Must never change how a library or a binary is compiled.
if [[ " $* " == *" --test "* ]]; then
  exec "$@" -C opt-level=0
fi
exec "$@"
