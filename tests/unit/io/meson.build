unit_tests = {
  'address': ['net'],
  'client': ['client'],
  'compress': ['net'],
  'end_of_input': ['net'],
  'fulltext': ['fulltext'],
  'kv': ['kv'],
  'kv_cache': ['kv'],
  'kv_erase': ['kv'],
  'listener': ['net'],
  'loop_watch': ['net'],
  'net': ['net'],
  'proxy_header': ['net'],
}
