//! Tests of uploads and of the files of messages, on in-memory rows.
