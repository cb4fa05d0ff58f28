# Quoring as a Zephyr module.
name: quoring
build:
  cmake: zephyr
  kconfig: zephyr/Kconfig
