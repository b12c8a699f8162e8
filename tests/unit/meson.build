# Each folder's meson.build sets unit_tests, with one program per row: the NAME of test_NAME.c, and the layers that it tests.
unit_folders = ['access', 'backend', 'base', 'cli', 'daemon', 'directory', 'frontend', 'io', 'mail', 'member', 'observe', 'protocol', 'store']
# Functions that a test replaces with its own, which have the prefix "__wrap_".
unit_wraps = {
  'archive_read': ['clock_mono_ms', 'object_store_send'],
  'backup_upkeep': ['fsync', 'fdatasync'],
  'groups_cache': ['clock_mono_ms'],
  'journal': ['fallocate64', 'fsync', 'fdatasync'],
  'kv': ['mdb_version', 'file_read_all'],
  'kv_cache': ['posix_fadvise64'],
  'lmtp_pool': ['fe_link_dial', 'fe_link_abort', 'fe_link_close', 'fe_link_set_timeout', 'fe_link_check_master', 'loop_now_ms'],
  'lmtp_turn': ['conn_has_time'],
  'loop_steps': ['clock_mono_ns', 'cpu_time_of_thread_ns'],
  'pack_copy': ['fsync', 'fdatasync'],
  'permit': ['clock_mono_ms', 'clock_wall_s', 'clock_wall_us', 'registry_read', 'registry_end', 'registry_position'],
  'pack_map': ['clock_wall_s', 'object_store_send'],
  'repository': ['clock_wall_s', 'object_store_send'],
  'salvage': ['rename', 'unlink', 'fsync', 'fdatasync'],
  'tls_resume': ['clock_wall_s'],
}
# These take seconds. They start first.
unit_slow = ['backup', 'checkpoint', 'compact', 'journal', 'pack', 'pack_crash']
# These are too slow for `make test`. CI runs them with the sanitizers.
unit_not_smoke = ['attribute', 'backup', 'compact', 'digest', 'fulltext', 'keywords', 'kv_erase', 'ledger', 'list_ranges', 'log', 'loop_watch', 'mentions',
  'modseq', 'net', 'operation', 'pack', 'pack_crash', 'pack_map', 'parcel', 'password_hash', 'quota', 'recent', 'repository', 'server_index', 'sieve_language', 'sort_keys']
# These use a real disk, also when TMPDIR is in memory, where reserving large segments is expensive.
unit_on_disk = ['digest', 'modseq', 'store']
# With this variable, exhaustive tests try only a sample. CI tries everything, with the sanitizers.
unit_env = get_option('b_sanitize') == 'none' ? ['TEST_SAMPLE=1'] : []
unit_arguments = {
  # Journals of the released version.
  'entry': custom_target('stored', input: '../released/stored.tar.xz', output: 'stored.segments', capture: true, build_by_default: true,
    command: ['tar', '-xJOf', '@INPUT@', '--wildcards', '*.seg']),
}
foreach folder : unit_folders
  subdir(folder)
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
    program = executable('test_' + name, folder / 'test_' + name + '.c', include_directories: dirs, link_args: test_link_args + wraps,
      override_options: test_options, dependencies: deps + [dep_cmocka, dep_threads])
    smoke_programs += name in unit_not_smoke ? [] : [program, unit_arguments.get(name, [])]
    test(name, program, args: unit_arguments.get(name, []), suite: name in unit_not_smoke ? 'unit' : ['unit', 'smoke'],
      priority: name in unit_slow ? 1 : 0, env: unit_env + (name in unit_on_disk ? ['TMPDIR=/tmp'] : []), timeout: 300)
    if name == 'pack_map'
      test('backups_half_year', program, args: ['--half-year'], suite: 'long', timeout: 900)
    endif
  endforeach
endforeach
