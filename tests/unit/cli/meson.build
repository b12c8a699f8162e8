unit_tests = {
  'setup_privileged': ['cli'],
}
