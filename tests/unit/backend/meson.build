unit_tests = {
  'column': ['backend'],
  'cyrus_fit': ['backend'],
  'uid_list': ['backend'],
  'upload_pace': ['mail'],
}
