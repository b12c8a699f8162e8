unit_tests = {
  'auth': ['auth'],
  'grants': ['store', 'index'],
  'groups_cache': ['imap', 'groups'],
  'login': ['login'],
  'password_hash': ['login'],
  'sources': ['sources'],
  'registry': ['accounts', 'registry', 'kv'],
  'token': ['auth'],
}
