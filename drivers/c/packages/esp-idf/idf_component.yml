# The manifest for the component manager of ESP-IDF.
version: "@VERSION@"
description: Raft consensus without an allocator
license: MIT OR Apache-2.0
dependencies:
  idf: ">=5.0"
