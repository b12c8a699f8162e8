# One program per row: name of tests/unit/test_NAME.c, and the layers it is linked with.
unit_tests = {
  'access': ['base', 'imap'],
  'address': ['base', 'net'],
  'advertised': ['base', 'imap', 'mupdate', 'net', 'auth', 'peer'],
  'attribute': ['base', 'mime', 'imap', 'kv', 'store'],
  'auth': ['base', 'auth'],
  'backoff': ['base'],
  'backup': ['base', 'mime', 'imap', 'kv', 'store'],
  'ballot': ['base', 'replica'],
  'base_bytes': ['base'],
  'charset': ['base', 'mime'],
  'checkpoint': ['base', 'mime', 'imap', 'kv', 'store'],
  'column': ['base', 'backend'],
  'compact': ['base', 'mime', 'imap', 'kv', 'store'],
  'comparison': ['base', 'mime', 'imap', 'kv', 'store', 'member'],
  'compress': ['base', 'net'],
  'compressed_body': ['base', 'mime', 'imap', 'kv', 'store'],
  'digest': ['base', 'mime', 'imap', 'kv', 'store'],
  'directory': ['base', 'mupdate', 'net', 'auth', 'login', 'kv', 'admin', 'etcd', 'directory'],
  'expunged': ['base', 'mime', 'imap', 'kv', 'store'],
  'fulltext': ['base', 'fulltext'],
  'grants': ['base', 'mime', 'imap', 'kv', 'store'],
  'groups_cache': ['base', 'imap', 'groups'],
  'health': ['base', 'health', 'net', 'admin'],
  'histories': ['base', 'mime', 'imap', 'kv', 'store', 'replica', 'directory'],
  'imap_again': ['base', 'imap', 'frontend'],
  'imap_command': ['base', 'imap'],
  'config': ['base'],
  'plain_text': ['base'],
  'imap_names': ['base', 'imap'],
  'mailbox_type': ['base', 'imap'],
  'user_names': ['base', 'imap'],
  'imap_threads': ['base', 'imap'],
  'imap_url': ['base', 'imap'],
  'kv': ['base', 'kv'],
  'imap_event': ['base', 'mime', 'imap', 'kv', 'store'],
  'journal': ['base', 'mime', 'imap', 'kv', 'store'],
  'modseq': ['base', 'mime', 'imap', 'kv', 'store'],
  'level': ['base', 'mime', 'imap', 'kv', 'store'],
  'lmtp': ['base', 'lmtp'],
  'log': ['base'],
  'listener': ['base', 'net'],
  'loop_watch': ['base', 'net'],
  'login': ['base', 'net', 'auth', 'login'],
  'metric': ['base'],
  'mime': ['base', 'mime'],
  'mupdate': ['base', 'mupdate'],
  'listed': ['base', 'mupdate', 'net', 'auth', 'peer', 'member'],
  'moving_trees': ['base', 'mupdate', 'net', 'auth', 'peer', 'member'],
  'net': ['base', 'net'],
  'proxy_header': ['base', 'net'],
  'operation': ['base', 'mime', 'imap', 'kv', 'store'],
  'peer_link': ['base', 'imap', 'mupdate', 'net', 'auth', 'peer'],
  'parcel': ['base', 'mime', 'imap', 'kv', 'store'],
  'partition_list': ['base', 'mime', 'imap', 'kv', 'store'],
  'place': ['base', 'mime', 'imap', 'kv', 'store'],
  'csync': ['base', 'csync'],
  'cyrus_fit': ['base', 'trace', 'mime', 'imap', 'sieve', 'lmtp', 'mupdate', 'csync', 'net', 'auth', 'groups', 'login', 'session',
    'kv', 'fulltext', 'store', 'peer', 'admin', 'role', 'member', 'indexer', 'backend'],
  'cyrus_files': ['base', 'csync'],
  'managesieve': ['base', 'managesieve'],
  'pop3': ['base', 'pop3'],
  'pop3_answer': ['base', 'pop3'],
  'quota': ['base', 'mime', 'imap', 'kv', 'store'],
  'replica': ['base', 'replica'],
  'seen': ['base', 'mime', 'imap', 'kv', 'store'],
  'services': ['base'],
  'segment_guard': ['base', 'mime', 'imap', 'kv', 'store'],
  'sieve': ['base', 'mime', 'sieve'],
  'sieve_check': ['base', 'mime', 'sieve'],
  'sieve_language': ['base', 'mime', 'sieve'],
  'store': ['base', 'mime', 'imap', 'kv', 'store'],
  'typed_files': ['base'],
  'upload_pace': ['base', 'backend'],
  'uid_list': ['base', 'mime', 'imap', 'kv', 'store', 'backend'],
  'token': ['base', 'auth'],
}
# Functions in whose place a test has its own, "__wrap_" before the name.
unit_wraps = {
  'groups_cache': ['clock_mono_ms'],
  'journal': ['fallocate64'],
  'kv': ['mdb_version', 'file_read_all'],
}
foreach name, layers : unit_tests
  dirs = []
  deps = []
  wraps = []
  foreach f : unit_wraps.get(name, [])
    wraps += '-Wl,--wrap=' + f
  endforeach
  foreach f : layers
    dirs += layer_visible_dirs_of[f]
    deps += layer_dep_of[f]
  endforeach
  test(name, executable('test_' + name, 'test_' + name + '.c', include_directories: dirs, link_args: wraps,
    dependencies: deps + [dep_cmocka, dep_threads]), suite: 'unit', timeout: 300)
endforeach
# Killed before each call that makes something lasting.
dirs = []
deps = []
foreach f : ['base', 'mime', 'imap', 'kv', 'store']
  dirs += layer_visible_dirs_of[f]
  deps += layer_dep_of[f]
endforeach
test('salvage', executable('test_salvage', 'test_salvage.c', include_directories: dirs,
  link_args: ['-Wl,--wrap=rename', '-Wl,--wrap=unlink', '-Wl,--wrap=fsync', '-Wl,--wrap=fdatasync'],
  dependencies: deps + [dep_cmocka, dep_threads]), suite: 'unit', timeout: 300)
# Journals of the released version.
test('entry', executable('test_entry', 'test_entry.c', include_directories: dirs, dependencies: deps + [dep_cmocka, dep_threads]),
  args: custom_target('stored', input: '../released/stored.tar.xz', output: 'stored.segments', capture: true,
    command: ['tar', '-xJOf', '@INPUT@', '--wildcards', '*.seg']),
  suite: 'unit', timeout: 300)
