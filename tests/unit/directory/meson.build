unit_tests = {
  'directory': ['directory'],
}
