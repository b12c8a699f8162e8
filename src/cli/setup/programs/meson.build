layer_sources += files(
  'program_start.c',
  'program_table.c',
  'program_templates.c',
)
setup_files = files(
  'files/postfix-relay.settings',
  'files/postfix.settings',
  'files/unbound.settings',
)
setup_files_c = custom_target(input: setup_files, output: 'setup_files.c', capture: true,
  command: [embed_files, 'setup_files', 'files', '@INPUT@'])
layer_deps += declare_dependency(link_with: static_library('roost_setup_files', setup_files_c, include_directories: '../../../base'))
