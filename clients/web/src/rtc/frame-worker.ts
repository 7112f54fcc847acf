// The worker that encrypts and decrypts the frames of a call through LiveKit.

import "livekit-client/e2ee-worker";
