#!/usr/bin/env bash
# Prints the path of LiveKit's server. The first run builds it, which takes about 5 minutes of CPU.
# The source of later versions has `replace` lines, which `go install` refuses.
exec "$(dirname "${BASH_SOURCE[0]}")/../../scripts/go.sh" github.com/livekit/livekit-server/cmd/server@v1.13.5
