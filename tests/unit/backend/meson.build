unit_tests = {
  'cyrus_fit': ['backend'],
  'move_machines': ['backend', 'directory'],
  'push_target': ['backend/jmap'],
  'upload_pace': ['mail'],
}
