"""Prints all features and identities that a new cluster advertises."""

from world import User, XmppCluster, advertised

with XmppCluster() as cluster:
    cluster.dev()
    print(*set().union(*advertised(User(cluster, "ann"), User(cluster, "bob")).values()), sep="\n")
