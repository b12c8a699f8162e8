# The scheduler knows the registers of x86-64 only. The builds for sanitizers and coverage use that of the optimized build.
if host_machine.cpu_family() == 'x86_64' and get_option('b_sanitize') == 'none' and get_option('b_staticpic')
  programs += executable('scheduler',
    'calls.c', 'clock_calls.c', 'control.c', 'disk.c', 'faults.c', 'io_calls.c', 'main.c', 'network.c', 'process_calls.c',
    'processes.c', 'sandbox.c', 'schedule.c', 'tracee.c', 'wait_calls.c', 'world.c',
    override_options: ['optimization=2'])
  programs += shared_module('scheduler-preload', 'preload.c', name_prefix: '', dependencies: dep_dl,
    override_options: ['optimization=2'])
endif
