unit_tests = {
  'directory': ['directory'],
  'server_index': ['directory'],
}
