layer_sources += files(
  'groups.c',
  'groups_cache.c',
  'groups_file.c',
  'groups_problems.c',
  'groups_relay.c',
  'groups_system.c',
)
layer_deps = []
if dep_ldap.found()
  layer_sources += files('groups_ldap.c', 'ldap_client.c', 'ldap_library.c', 'ldap_link.c', 'ldap_pattern.c')
  layer_deps += declare_dependency(dependencies: loaded_dep_of['ldap'], compile_args: '-DHAVE_LDAP')
endif
