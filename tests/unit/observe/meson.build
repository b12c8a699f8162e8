unit_tests = {
  'health': ['admin'],
}
