//! The push providers: Web Push, APNs and FCM. It knows nothing about the cluster.

#![forbid(unsafe_code)]
