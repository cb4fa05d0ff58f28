/* What the test program needs from the machine that it runs on. */
#ifndef BOARD_H
#define BOARD_H

void board_print(const char *text);
void board_exit(int status) __attribute__((noreturn));

/* Of the program. */
void print_number(const char *name, unsigned long number);
void on_timer(void);
int main(void);

#endif
