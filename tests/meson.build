# What takes half a minute or more runs where it is asked for by "--suite long".
add_test_setup('short', exclude_suites: ['long'], is_default: true)
# There are more than a hundred test programs. Their own code is not worth optimizing, and lld links them several times faster than ld.
test_options = ['optimization=0']
test_link_args = meson.get_compiler('c').has_link_argument('-fuse-ld=lld') ? ['-fuse-ld=lld', '-Wl,--threads=1,--build-id=none'] : []
# `make test` builds these programs, and runs the suite "smoke".
smoke_programs = []
subdir('unit')
subdir('sim')
subdir('fuzz')
subdir('scheduler')
programs += executable('object-client', 'lib/object_client.c', include_directories: layer_visible_dirs_of['objects'], dependencies: layer_dep_of['objects'],
  link_args: test_link_args, override_options: test_options)
programs += executable('roost-core', 'lib/core_daemons.c', include_directories: role_dirs + layer_dirs_of['sandbox'],
  dependencies: [layer_dep_of['directory'], layer_dep_of['backend'], layer_dep_of['frontend']], link_args: test_link_args, override_options: test_options)
alias_target('smoke-programs', smoke_programs)
