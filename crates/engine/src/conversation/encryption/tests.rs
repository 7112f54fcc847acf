//! Checks the rules of encrypted conversations.
