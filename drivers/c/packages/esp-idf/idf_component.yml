# The manifest for the ESP-IDF component manager.
version: "@VERSION@"
description: Raft consensus without an allocator
license: MIT OR Apache-2.0
dependencies:
  idf: ">=5.0"
