layer_sources += files(
  'ldap_locks.c',
  'check_share.c',
  'source_account.c',
  'source_cache.c',
  'source_driver.c',
  'source_entry.c',
  'source_presence.c',
  'source_relay.c',
  'source_sql.c',
  'source_update.c',
  'sources.c',
  'sql_client.c',
  'sql_template.c',
)
layer_deps = [dep_ssl, dep_jansson]
if dep_ldap.found()
  layer_sources += files('ldap_refusals.c', 'source_ldap.c')
endif
# Only the headers: the libraries are loaded at run time.
foreach client, dep : { 'postgresql': dep_pq, 'mariadb': dep_mariadb }
  if dep.found()
    layer_sources += files('sql_' + client + '.c')
    layer_deps += declare_dependency(dependencies: dep.partial_dependency(compile_args: true, includes: true),
                                     compile_args: '-DHAVE_' + client.to_upper())
  endif
endforeach
