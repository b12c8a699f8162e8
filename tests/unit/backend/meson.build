unit_tests = {
  'cyrus_fit': ['backend'],
  'upload_pace': ['mail'],
}
