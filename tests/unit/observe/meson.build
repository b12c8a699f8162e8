unit_tests = {
  'alert_list': ['admin'],
  'health': ['admin'],
}
