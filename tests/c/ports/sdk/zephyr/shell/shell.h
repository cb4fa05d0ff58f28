/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

struct shell;
struct shell_command { const char *name; int (*run)(const struct shell *shell, size_t count, char **words); };
#define SHELL_CMD(name, commands, help, handler) {#name, handler}
#define SHELL_SUBCMD_SET_END {NULL, NULL}
#define SHELL_STATIC_SUBCMD_SET_CREATE(name, ...) static const struct shell_command name[] = {__VA_ARGS__}
#define SHELL_CMD_REGISTER(name, commands, help, handler) const struct shell_command *shell_##name = *(commands)
#define shell_error shell_print
__attribute__((format(printf, 2, 3))) void shell_print(const struct shell *shell, const char *format, ...);
