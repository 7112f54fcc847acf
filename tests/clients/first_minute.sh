#!/usr/bin/env bash
# The first minute of a person with curl: create a conversation, send, read, follow live events. Must end with an error
# when anything is not as it should be.
set -euo pipefail
address=$1 ca=$2 token=$3

call() {
  curl --silent --show-error --no-buffer --max-time 30 --cacert "$ca" -H "Authorization: Bearer $token" \
    -H 'Content-Type: application/json' "https://$address/stentor.v1.$1" -d "$2"
}

conversation=$(call Conversations/Create '{"kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"]}' |
  sed -E 's/.*"conversation":"([^"]+)".*/\1/')
call Messages/Send "{\"conversation\": \"$conversation\", \"text\": \"hello\"}" | grep -q '"seq":"3"'
call Messages/History "{\"conversation\": \"$conversation\"}" | grep -q '"text":"hello"'
while read -r line; do
  case $line in
    *'"upToDate":true'*) call Messages/Send "{\"conversation\": \"$conversation\", \"text\": \"live\"}" >/dev/null ;;
    *'"text":"live"'*) echo "first_minute.sh ok" && exit ;;
  esac
done < <(call Messages/Subscribe "{\"conversation\": \"$conversation\", \"fromHead\": true}")
echo "no live event came" >&2
exit 1
