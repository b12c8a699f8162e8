unit_tests = {
  'cyrus_fit': ['backend'],
  'push_target': ['backend'],
  'upload_pace': ['mail'],
}
