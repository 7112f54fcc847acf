#!/usr/bin/env bash
# Prints the folder with coturn's programs: the installed ones, or wrappers of Debian's unpacked package.
set -euo pipefail
if installed=$(command -v turnserver); then
  dirname "$installed"
  exit
fi
root=$("$(dirname "${BASH_SOURCE[0]}")/debian.sh" --dependencies coturn)
exec 9>"$root.lock"
flock 9
for program in turnserver turnutils_peer turnutils_uclient; do
  [ -x "$root/wrappers/$program" ] || install -D /dev/stdin "$root/wrappers/$program" <<SCRIPT
#!/bin/sh
LD_LIBRARY_PATH="$root/usr/lib/$(cc -print-multiarch)" exec "$root/usr/bin/$program" "\$@"
SCRIPT
done
echo "$root/wrappers"
