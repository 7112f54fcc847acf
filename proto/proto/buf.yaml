# Lints and compares the public files (tests/clients.sh). What other nodes say to each other has no promise to keep.
version: v2
modules:
  - path: .
    excludes: [stentor/internal]
lint:
  use: [STANDARD]
  # The names of the first services and of their messages are final.
  except:
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - SERVICE_SUFFIX
breaking:
  use: [FILE]
