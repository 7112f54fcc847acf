value() { sed -n "s/.*\"$1\": \"\(.*\)\".*/\1/p" "$STENTOR_DIR/cluster.json" | head -n 1; }
export GATEWAY=$(value quic) CA=$(value ca) KEY=$STENTOR_DIR/keys/dev.key
