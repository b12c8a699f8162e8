# One target per row: name of tests/fuzz/fuzz_NAME.c, and the layers it is linked with. With -Dfuzz=true (clang) each is
# a libFuzzer program (tests/fuzz/run uses them); otherwise it replays tests/fuzz/corpus/NAME. Both are tests.
fuzz_targets = {
  'account_rules': ['base', 'accounts'],
  'api_request': ['base', 'api'],
  'backend_writes': ['base', 'store', 'directory/session'],
  'bucket': ['base', 'objects', 'store'],
  'checkpoint': ['base', 'mime', 'imap', 'kv', 'store'],
  'attachment_text': ['base', 'mime', 'converter'],
  'collection': ['base', 'mail/collections'],
  'config': ['base'],
  'dav_answers': ['base', 'cli'],
  'dav_request': ['base', 'dav'],
  'dns_reply': ['base', 'cli'],
  'dovecot_acl': ['base', 'cli'],
  'entry': ['base', 'mime', 'imap', 'kv', 'store'],
  'etcd_answer': ['base', 'mupdate', 'net', 'auth', 'kv', 'admin', 'etcd', 'peer', 'directory'],
  'imip': ['base', 'mime', 'dav'],
  'host_files': ['base', 'cli'],
  'http_head': ['base', 'http'],
  'http_request': ['base', 'http'],
  'ical': ['base', 'dav'],
  'imap_acl': ['base', 'mime', 'imap'],
  'imap_command': ['base', 'imap'],
  'imap_names': ['base', 'imap'],
  'imap_response': ['base', 'imap'],
  'imap_search': ['base', 'imap'],
  'imap_threads': ['base', 'imap'],
  'imap_url': ['base', 'imap'],
  'import_tree': ['base', 'cli'],
  'inflate': ['base', 'net'],
  'itip': ['base', 'dav'],
  'jmap_compose': ['base', 'mime', 'jmap'],
  'jmap_email': ['base', 'mime', 'jmap'],
  'jmap_patch': ['base', 'jmap'],
  'jmap_push': ['base', 'jmap'],
  'jmap_request': ['base', 'jmap'],
  'journal_open': ['base', 'mime', 'imap', 'kv', 'store'],
  'keywords': ['base', 'kv', 'store'],
  'kv_check': ['base', 'kv'],
  'kv_probe': ['base', 'kv'],
  'ledger': ['base', 'mail'],
  'list_pattern': ['base', 'imap'],
  'lmtp_command': ['base', 'lmtp'],
  'lmtp_data': ['base', 'lmtp'],
  'login_wire': ['base', 'channel', 'tokens'],
  'mbox': ['base', 'cli'],
  'mime': ['base', 'mime'],
  'mime_header': ['base', 'mime'],
  'mta_request': ['base', 'mta'],
  'mupdate_line': ['base', 'mupdate'],
  'oauth_message': ['base', 'auth'],
  'csync': ['base', 'csync'],
  'cyrus_files': ['base', 'csync'],
  'managesieve': ['base', 'managesieve'],
  'pack': ['base', 'kv', 'store'],
  'pack_copy': ['base', 'kv', 'store'],
  'passkey': ['base', 'auth'],
  'pop3_command': ['base', 'pop3'],
  'pop3_message': ['base', 'pop3'],
  'postfix': ['base', 'postfix', 'trace'],
  'proxy_header': ['base', 'net'],
  'record_block': ['base', 'mime', 'imap', 'kv', 'store'],
  'record_codec': ['base', 'mupdate', 'net', 'auth', 'kv', 'admin', 'etcd', 'peer', 'directory'],
  'replica_message': ['base', 'replica'],
  'replica_peer': ['base', 'replica'],
  's3_xml': ['base', 'objects'],
  'salvage': ['base', 'mime', 'imap', 'kv', 'store'],
  'sasl_server': ['base', 'auth'],
  'filter_block': ['base', 'mime', 'fulltext'],
  'search_text': ['base', 'mime', 'fulltext'],
  'short_forms': ['base', 'call', 'http', 'lmtp', 'mta', 'pop3', 'postfix', 'trace'],
  'sieve_answers': ['base', 'cli'],
  'sieve_parse': ['base', 'sieve'],
  'sieve_run': ['base', 'mime', 'sieve'],
  'sign_on_cookie': ['base', 'login'],
  'smtp_answers': ['base', 'backend/outbox'],
  'source_values': ['base', 'sources'],
  'stream_ticket': ['base', 'objects', 'tokens'],
  'token': ['base', 'auth'],
  'user_table': ['base', 'auth'],
  'users_line': ['base', 'auth'],
  'virtual_file': ['base', 'cli'],
  'vobject': ['base', 'dav'],
  'vcard': ['base', 'dav', 'jmap'],
  'websocket': ['base', 'jmap'],
}
# The functions that a target replaces with its own __wrap_NAME.
fuzz_wrapped = {
  'api_request': ['command_run_embedded'],
  'backend_writes': ['clock_wall_us'],
  'dav_answers': ['http_client_send'],
  'sieve_answers': ['connect', 'BIO_read', 'BIO_write'],
}
fuzz_main = static_library('fuzz_main', get_option('fuzz') ? 'stretch.c' : 'replay_main.c', include_directories: layer_visible_dirs_of['base'])
fuzz_flags = get_option('fuzz') ? ['-fsanitize=fuzzer'] : []
fuzz_before = get_option('fuzz') ? ['-runs=0'] : []
fixed_random = static_library('fixed_random', 'fixed_random.c', build_by_default: false)
fuzzers = []
foreach name, layers : fuzz_targets
  dirs = []
  deps = []
  foreach function : fuzz_wrapped.get(name, [])
    deps += declare_dependency(link_args: '-Wl,--wrap=' + function)
  endforeach
  foreach f : layers
    dirs += layer_visible_dirs_of[f]
    deps += layer_dep_of[f]
  endforeach
  program = executable('fuzz_' + name, 'fuzz_' + name + '.c', link_whole: fuzz_main, include_directories: dirs,
    link_args: test_link_args + fuzz_flags, override_options: get_option('fuzz') ? [] : test_options, dependencies: deps + [dep_threads])
  test(name, program, args: fuzz_before + [meson.current_source_dir() / 'corpus' / name], suite: 'fuzz', timeout: 120)
  # For tests/fuzz/briefly, in a build that measures coverage. libFuzzer's choices depend on the offsets of code within a page.
  # The code begins on its own page, so the length of the source paths that precede it does not change the search.
  fuzzers += executable('libfuzzer_' + name, objects: program.extract_all_objects(recursive: false), build_by_default: false,
    link_args: test_link_args + ['-fsanitize=fuzzer', '-Wl,-z,separate-code,--wrap=getrandom'], link_whole: fixed_random,
    dependencies: deps + [dep_threads])
endforeach
alias_target('fuzzers', fuzzers)

# These run complete daemons. The order of their threads varies, so tests/fuzz/briefly omits them.
fuzz_site = static_library('fuzz_site', 'site/site.c', 'site/script.c', 'site/login_text.c',
  include_directories: role_dirs + layer_visible_dirs_of['backend'] + layer_dirs_of['channel'], dependencies: role_deps)
foreach name : ['imap_session', 'jmap_session', 'lmtp_session', 'login_session'] + (dep_ical.found() ? ['dav_session'] : [])
  program = executable('fuzz_' + name, 'fuzz_' + name + '.c', link_whole: [fuzz_main, fuzz_site], link_args: test_link_args + fuzz_flags,
    include_directories: layer_visible_dirs_of['base'], dependencies: role_deps)
  test(name, program, args: fuzz_before + [meson.current_source_dir() / 'corpus' / name], suite: 'fuzz', timeout: 300)
endforeach
