# The small libraries use hidden options of LLVM, which its developers test less than the defaults.
# So only the Rust versions that CI runs get them. `tests/c/packages/check` enforces this list.
set(quoring_tested_rust 1.100.1)

# Sets `result` to whether `rustc` is a tested compiler in the folder `crate`, and warns if not.
function(quoring_check_rust result rustc crate)
  execute_process(COMMAND "${rustc}" --version WORKING_DIRECTORY "${crate}"
    OUTPUT_VARIABLE version OUTPUT_STRIP_TRAILING_WHITESPACE)
  # A distribution's build may have another LLVM. It appends its own name to the version.
  if(version MATCHES "^rustc ([^ ]+) \\([^)]*\\)$" AND CMAKE_MATCH_1 IN_LIST quoring_tested_rust)
    set(${result} ON PARENT_SCOPE)
    return()
  endif()
  set(${result} OFF PARENT_SCOPE)
  list(GET quoring_tested_rust -1 newest)
  message(WARNING "Quoring has not tested its LLVM size options with ${version}, so it builds the "
    "small library without them. The library works, but needs a few kB more flash. If your program "
    "no longer fits, use a prebuilt package, or run `rustup override set ${newest} && rustup "
    "component add rust-src` in ${crate}.")
endfunction()
