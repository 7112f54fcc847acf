//! The cases that the timelines of both SDKs must pass.
