#!/usr/bin/env bash
# A backup to a server with Amazon's S3 API and back: backup_s3.sh STENTOR CLUSTER_FOLDER MOTO_SERVER.
set -euo pipefail
stentor=$1 cluster=$2 server=$3
work=$(mktemp -d)
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
"$server" -H 127.0.0.1 -p "$port" >"$work/log" 2>&1 &
trap 'kill %1; rm -rf "$work"' EXIT
export AWS_ENDPOINT_URL=http://127.0.0.1:$port AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_REGION=us-east-1
curl --silent --retry 300 --retry-delay 1 --retry-connrefused -X PUT "$AWS_ENDPOINT_URL/backups" >/dev/null
place=s3://backups/prod
"$stentor" admin backup create "$place" --dir "$cluster" --json
[ "$("$stentor" admin backup list "$place" --json | wc -l)" = 1 ]
"$stentor" admin backup verify "$place" --json
"$stentor" admin backup drill "$place" --json
