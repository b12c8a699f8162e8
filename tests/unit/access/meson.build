unit_tests = {
  'auth': ['auth'],
  'grants': ['store'],
  'groups_cache': ['imap', 'groups'],
  'login': ['login'],
  'token': ['auth'],
}
