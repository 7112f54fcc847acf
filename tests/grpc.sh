#!/usr/bin/env bash
# Tests plain grpc-go and grpcio with the settings of docs/sdks/grpc.md. STENTOR_BIN names the binary.
# The argument is the number of runs of each measurement of `SendStream`; the default is 3.
# shellcheck source=scripts/backends.sh
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/backends.sh"
go -C tests/grpc build -o "$scratch/client" . &&
  PYTHONPATH=$PWD/tests:$PWD/clients/python/src "$python" -B tests/grpc/restart.py "$scratch/client" "${1:-3}"
