layer_sources = files('restore_mail.c', 'restore_settings.c',
  'restore_typed.c', 'undelete_mailboxes.c', 'cluster.c', 'demo_clients.c', 'demo_kills.c', 'demo_view.c', 'http_get.c', 'imap_ask.c', 'last_logins.c', 'murder.c', 'murder_children.c', 'murder_files.c', 'murder_ready.c',
  'murder_report.c', 'murder_users.c', 'move_jobs.c', 'mupdate_visit.c', 'standby_list.c', 'verb_standby.c', 'survey.c', 'user_job.c', 'verb_args.c', 'backup_source.c', 'verb_backup.c', 'verb_demo.c', 'verb_failover.c', 'verb_frontend.c', 'verb_mailbox.c', 'verb_move.c',
  'chosen_partitions.c', 'verb_config.c', 'verb_partition.c', 'verb_partition_remove.c',
  'export_fetch.c', 'export_files.c', 'move_check.c', 'tree_home.c', 'verb_export.c', 'verb_wait.c',
  'verb_reindex.c', 'verb_replace.c', 'verb_resync.c', 'verb_salvage.c', 'verb_server.c', 'verb_session.c', 'verb_sieve.c', 'verb_sieve_list.c', 'verb_status.c', 'verb_store.c', 'verb_undelete.c', 'verb_user.c', 'verb_user_change.c', 'verb_user_list.c')
layer_sources += files('sieve_remote.c', 'verb_sieve_audit.c')
layer_sources += files('murder_health.c', 'top_screen.c', 'verb_top.c')
layer_deps = [dep_curl, dep_jansson]
layer_dirs += ['trace']
layer_sources += files('trace/story_follow.c', 'trace/story_hosts.c', 'trace/story_print.c', 'trace/verb_trace.c')
layer_dirs += ['import']
layer_sources += files('import/import_accounts.c', 'import/import_copy.c', 'import/import_folders.c', 'import/import_link.c',
  'import/import_login.c', 'import/import_names.c', 'import/import_options.c', 'import/import_pass.c', 'import/import_push.c',
  'import/import_report.c', 'import/import_scan.c', 'import/import_settings.c', 'import/import_state.c', 'import/import_target.c',
  'import/import_uidls.c', 'import/import_user.c', 'import/verb_import.c')
layer_sources += files('import/import_files.c', 'import/import_imap.c', 'import/import_maildir.c', 'import/import_mbox.c',
  'import/import_mbox_text.c', 'import/import_pause.c', 'import/import_rename.c', 'import/import_scripts.c', 'import/import_tree.c',
  'import/import_walk.c')
layer_deps += [dep_ssl]
layer_dirs += ['setup']
layer_sources += files('config_files.c', 'installed.c', 'verb_user_create.c', 'setup/setup_ask.c', 'setup/setup_certificates.c', 'setup/setup_configs.c',
  'setup/setup_folder.c', 'setup/setup_install.c', 'setup/setup_plan.c', 'setup/setup_secrets.c', 'setup/setup_writers.c', 'setup/verb_setup.c')
layer_dirs += ['compare']
layer_sources += files('compare/inventory.c', 'compare/inventory_imap.c', 'compare/verb_compare.c', 'compare/visibility.c')
