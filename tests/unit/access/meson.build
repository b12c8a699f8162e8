unit_tests = {
  'auth': ['auth'],
  'copy_age': ['registry'],
  'grants': ['store', 'index'],
  'groups_cache': ['imap', 'groups'],
  'guess_table': ['login'],
  'login': ['login'],
  'password_hash': ['login'],
  'sources': ['sources'],
  'registry': ['accounts', 'registry', 'kv'],
  'registry_horizon': ['registry', 'kv'],
  'registry_index': ['accounts', 'registry', 'kv'],
  'token': ['auth'],
}
