"""Prints all features and identities that a new cluster advertises."""

import tempfile

from cluster import Cluster, User, advertised

with tempfile.TemporaryDirectory(prefix="stentor-xmpp-") as folder:
    cluster = Cluster(folder)
    try:
        print(*set().union(*advertised(User(cluster, "ann"), User(cluster, "bob")).values()), sep="\n")
    finally:
        cluster.stop()
