unit_tests = {
  'alert_list': ['admin'],
  'gather': ['admin'],
  'health': ['admin'],
  'problem_kind': ['health'],
  'trace_search': ['trace'],
}
