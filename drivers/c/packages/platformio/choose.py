"""Tells PlatformIO to link the library that matches the board, or else to compile `src/quoring.c`.
With `custom_quoring_small = yes`, that is the small library. The script also adds the ports that
the option `custom_quoring_ports` names.

`quoring.c` refuses a processor that it does not support, and says why. This script must not stop
the build, because PlatformIO runs it also for environments that do not use Quoring.
"""

import os
import re
import subprocess
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    # SCons defines these names when it runs the script.
    Import: Any = None
    env: Any = None

Import("env")

root = env.Dir(".").srcnode().abspath
command = [str(word) for word in env.subst_list("$CC $CFLAGS $CCFLAGS")[0]]
command[0] = env.WhereIs(command[0]) or command[0]
command += ["-E", "-P", os.path.join(root, "processor.h")]
if env.GetProjectOption("custom_quoring_small", "no").lower() in ("yes", "true", "on", "1"):
    command.append("-DQUORING_SMALL")
# Paths in the flags begin at the project.
project = env.subst("$PROJECT_DIR")
preprocessed = subprocess.run(command, cwd=project, stdout=subprocess.PIPE, text=True, check=False).stdout
chosen = re.search(r'quoring_target "(.+)"', preprocessed)
folder = os.path.join(root, "lib", chosen[1] if chosen else "none")

sources = ["-<*>"]
for port in env.GetProjectOption("custom_quoring_ports", "").replace(",", " ").split():
    if port.startswith("stm32"):
        env.Append(CPPDEFINES=[f"QUORING_{port.upper()}"])
        sources.append("+<ports/stm32/*.c>")
    elif port == "freertos":
        sources += ["+<ports/freertos/*.c>", "+<ports/common/*.c>"]
    elif port in ("controller", "fram", "guard", "linux", "check_port"):
        sources.append(f"+<ports/{port}/*.c>")
    else:
        print(f"Quoring has no port `{port}` for PlatformIO. Its README lists those for custom_quoring_ports.")

if os.path.isdir(folder):
    env.Append(LIBPATH=[folder], LIBS=["quoring"])
else:
    # Also in a debug build, which would need much more flash and stack.
    env.Append(CCFLAGS=["-Os"])
    sources.append("+<quoring.c>")
env.Replace(SRC_FILTER=sources)
