sim = executable('sim', 'sim.c', 'sim_arbiter.c', 'sim_bugs.c', 'sim_check.c', 'sim_client.c', 'sim_disk.c', 'sim_faults.c',
  'sim_link.c', 'sim_machines.c', 'sim_member.c', 'sim_move.c', 'sim_roll_call.c', 'sim_turn.c', 'sim_world.c',
  include_directories: [layer_visible_dirs_of['base'], layer_visible_dirs_of['replica'], layer_visible_dirs_of['directory'], include_directories('.')],
  dependencies: [layer_dep_of['replica'], layer_dep_of['directory'], dep_threads])
# Not among what runs by default (tests/meson.build); make simulate names it.
test('sim', find_program('run'), args: ['--seeds', '1001..6000'], env: ['SIM=' + sim.full_path()], depends: sim,
  suite: 'long', timeout: 900)
test('sim_short', sim, args: ['--seeds', '1..200', '--quiet'], suite: 'smoke', timeout: 300)
test('sim_async_short', sim, args: ['--async', '--seeds', '1..100', '--quiet'], suite: 'smoke', timeout: 300)
smoke_programs += sim
if get_option('b_sanitize') == 'none'
  test('sim_async', sim, args: ['--async', '--seeds', '101..3000', '--quiet'], suite: 'sim', timeout: 300)
  test('sim_fixed', sim, args: ['--seeds', '201..1000', '--quiet'], suite: 'sim', timeout: 300)
  test('sim_bites', sim, args: ['--bugs'], suite: 'sim', timeout: 300)
endif

cores = executable('cores', 'cores.c', 'cores_world.c', include_directories: [layer_visible_dirs_of['base'], layer_visible_dirs_of['replica']],
  dependencies: [layer_dep_of['replica'], dep_threads])
test('sim_cores', cores, args: ['1', get_option('b_sanitize') == 'none' ? '300' : '10'], suite: 'sim', timeout: 300)
if get_option('b_sanitize') == 'none'
  test('sim_cores_weakened', cores, args: ['--weakened'], suite: 'sim', timeout: 300)
endif

# Whole members: what the daemon gets from src/io/net, src/daemon/peer, src/access/auth and the system is put in its place here, at link time. A sanitizer
# knows nothing of coroutines.
if get_option('b_sanitize') != 'none'
  subdir_done()
endif
whole_wraps = []
foreach f : ['pthread_create', 'pthread_join', 'pthread_cond_wait', 'pthread_cond_signal', 'pthread_cond_broadcast', 'pthread_mutex_lock',
    'pwritev64', 'fdatasync', 'fsync', 'fallocate64', 'posix_fallocate64', 'rename', 'unlink',
    'file_read_all', 'kill', 'getrandom', 'nanosleep', 'store_turn_add', 'kv_erase',
    'pthread_cond_timedwait', 'pthread_self', 'pthread_setname_np',
    'json_get_flag', 'store_make_stubs', 'store_walk_archived', 'archive_verify', 'archive_judge_header']
  whole_wraps += '-Wl,--wrap=' + f
endforeach
if get_option('grouped')
  # An object of a layer then holds both functions that are used and functions that are replaced. The simulator's come first and win.
  whole_wraps += '-Wl,--allow-multiple-definition'
endif
whole_dirs = []
foreach name : ['base', 'mime', 'trace', 'imap', 'lmtp', 'mupdate', 'replica', 'net', 'auth', 'kv', 'store', 'peer', 'directory', 'member', 'indexer', 'mail', 'backend']
  whole_dirs += layer_visible_dirs_of[name]
endforeach
whole = executable('whole', 'whole/archiving.c', 'whole/bucket.c', 'whole/check.c', 'whole/directory.c', 'whole/disk.c', 'whole/ground.c', 'whole/net.c',
  'whole/numbers.c', 'whole/sickness.c', 'whole/threads.c', 'whole/whole.c', 'whole/witness.c', 'whole/writers.c', include_directories: whole_dirs + [include_directories('whole')],
  dependencies: [layer_dep_of['backend'], layer_dep_of['member'], layer_dep_of['directory'], dep_xxhash, dep_threads], link_args: whole_wraps,
  override_options: test_options)
smoke_programs += whole
test('sim_whole_short', whole, args: ['--seeds', '1..30'], suite: 'smoke', priority: 1, timeout: 300)
test('sim_whole', whole, args: ['--seeds', '31..200'], suite: 'sim', priority: 1, timeout: 300)
test('sim_whole_async', whole, args: ['--async', '--seeds', '1..100'], suite: 'sim', timeout: 300)
test('sim_whole_archive', whole, args: ['--archive', '--seeds', '1..7'], suite: 'sim', timeout: 300)
test('sim_whole_async_archive', whole, args: ['--async', '--archive', '--seeds', '1..6'], suite: 'sim', timeout: 300)
# It tests the simulator's own checks, and may need hundreds of schedules.
test('sim_whole_bites', whole, args: ['--lies'], suite: 'sim', priority: 1, timeout: 300)
test('sim_whole_long', whole, args: ['--seeds', '201..300'], suite: 'long', timeout: 900)
test('sim_whole_async_long', whole, args: ['--async', '--seeds', '101..150'], suite: 'long', timeout: 900)
test('sim_whole_archive_long', whole, args: ['--archive', '--seeds', '8..200'], suite: 'long', timeout: 900)
test('sim_whole_async_archive_long', whole, args: ['--async', '--archive', '--seeds', '7..150'], suite: 'long', timeout: 900)
