# Quoring as a module of Zephyr.
name: quoring
build:
  cmake: zephyr
  kconfig: zephyr/Kconfig
