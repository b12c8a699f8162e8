/* command_table.c - lists every command under its heading in `roost --help`. Subcommands follow their parent. */
#include "commands.h"

/* clang-format off */
extern const struct cli_command
	roost_setup, roost_setup_install, roost_murder, roost_demo, roost_config, roost_config_check, roost_config_confirm,
	roost_setup_invite, roost_setup_join, roost_setup_move, roost_setup_separate, roost_setup_renew_due, roost_config_convert, roost_help,
	roost_config_set, roost_config_unset, roost_config_show, roost_config_adopt;
extern const struct cli_command roost_setup_watch_address, roost_setup_new_secrets;
static const struct cli_command *const start_commands[] = {
	&roost_setup, &roost_setup_invite, &roost_setup_join, &roost_setup_move, &roost_setup_separate, &roost_setup_renew_due,
	&roost_setup_new_secrets, &roost_setup_watch_address,
	&roost_setup_install, &roost_murder, &roost_demo, &roost_config, &roost_config_set, &roost_config_unset, &roost_config_show, &roost_config_adopt,
	&roost_config_check,
	&roost_config_convert, &roost_config_confirm, &roost_help, NULL
};

extern const struct cli_command
	roost_status, roost_top, roost_trace, roost_mailbox, roost_mailbox_list, roost_mailbox_find,
	roost_mailbox_check, roost_mailbox_give_up, roost_history, roost_graphs, roost_test_alert;
extern const struct cli_command
	roost_queue, roost_queue_list, roost_queue_retry, roost_queue_hold, roost_queue_release, roost_queue_delete,
	roost_queue_serve, roost_queue_hand_over, roost_queue_drop_damaged, roost_queue_serve_copies;
static const struct cli_command *const monitor_commands[] = {
	&roost_status, &roost_top, &roost_graphs, &roost_history, &roost_trace, &roost_test_alert,
	&roost_mailbox, &roost_mailbox_list, &roost_mailbox_find,
	&roost_mailbox_check, &roost_mailbox_give_up, &roost_queue, &roost_queue_list, &roost_queue_retry,
	&roost_queue_hold, &roost_queue_release, &roost_queue_delete, &roost_queue_hand_over,
	&roost_queue_drop_damaged, &roost_queue_serve, &roost_queue_serve_copies, NULL
};

extern const struct cli_command
	roost_user, roost_user_create, roost_user_add, roost_user_passwd, roost_user_del, roost_user_list,
	roost_user_lookup, roost_user_rebind,
	roost_user_missing, roost_user_recreate,
	roost_user_blocked, roost_user_confirm,
	roost_user_disable, roost_user_enable, roost_user_app_password, roost_user_import_logins, roost_user_switch,
	roost_user_show, roost_user_rename, roost_user_delete, roost_user_move, roost_user_jobs, roost_user_adopt,
	roost_user_gather,
	roost_user_compare, roost_session, roost_session_list, roost_session_end,
	roost_session_record, roost_session_recording, roost_sieve, roost_sieve_check,
	roost_sieve_run, roost_sieve_list, roost_sieve_failing, roost_sieve_audit;
extern const struct cli_command roost_sieve_put, roost_sieve_activate, roost_sieve_deactivate, roost_sieve_delete;
extern const struct cli_command roost_user_search;
extern const struct cli_command roost_user_leave;
extern const struct cli_command roost_user_set, roost_user_share;
extern const struct cli_command roost_user_vacation;
extern const struct cli_command roost_user_forward;
extern const struct cli_command roost_user_send_as;
extern const struct cli_command roost_user_senders;
extern const struct cli_command roost_user_lock, roost_user_unlock, roost_user_reset_link, roost_user_limit, roost_domain_limit;
extern const struct cli_command roost_factor, roost_factor_list, roost_factor_remove, roost_factor_require;
static const struct cli_command *const user_commands[] = {
	&roost_user, &roost_user_create, &roost_user_add, &roost_user_passwd, &roost_user_del, &roost_user_list, &roost_user_search,
	&roost_user_leave, &roost_user_disable, &roost_user_enable, &roost_user_blocked, &roost_user_confirm,
	&roost_user_lock, &roost_user_unlock, &roost_user_reset_link, &roost_user_limit,
	&roost_user_app_password, &roost_user_import_logins, &roost_user_switch,
	&roost_user_set, &roost_user_share,
	&roost_user_vacation,
	&roost_user_forward,
	&roost_user_senders,
	&roost_user_send_as,
	&roost_user_show, &roost_user_rename, &roost_user_delete, &roost_user_move, &roost_user_jobs,
	&roost_user_gather, &roost_user_missing, &roost_user_recreate,
	&roost_user_lookup, &roost_user_rebind,
	&roost_user_adopt, &roost_user_compare, &roost_session, &roost_session_list, &roost_session_end,
	&roost_session_record, &roost_session_recording,
	&roost_factor, &roost_factor_list, &roost_factor_remove, &roost_factor_require, &roost_sieve,
	&roost_sieve_check, &roost_sieve_run, &roost_sieve_list, &roost_sieve_put, &roost_sieve_activate,
	&roost_sieve_deactivate, &roost_sieve_delete, &roost_sieve_failing, &roost_sieve_audit, NULL
};

extern const struct cli_command
	roost_alias, roost_alias_add, roost_alias_set, roost_alias_remove, roost_alias_delete, roost_alias_list, roost_alias_show;
extern const struct cli_command
	roost_rule, roost_rule_list, roost_rule_allow, roost_rule_block, roost_rule_refuse, roost_rule_remove, roost_rule_test;
extern const struct cli_command roost_rule_device, roost_rule_device_list, roost_rule_device_remove, roost_rule_footer;
static const struct cli_command *const address_commands[] = {
	&roost_alias, &roost_alias_add, &roost_alias_set, &roost_alias_remove, &roost_alias_delete, &roost_alias_list, &roost_alias_show,
	&roost_rule, &roost_rule_list, &roost_rule_allow, &roost_rule_block, &roost_rule_refuse, &roost_rule_remove, &roost_rule_test,
	&roost_rule_device, &roost_rule_device_list, &roost_rule_device_remove, &roost_rule_footer,
	NULL
};

extern const struct cli_command
	roost_domain_suspend, roost_domain_resume,
	roost_domain, roost_domain_create, roost_domain_set, roost_domain_delete, roost_domain_list, roost_domain_show,
	roost_quota, roost_quota_show, roost_quota_set, roost_quota_remove, roost_quota_list, roost_dkim,
	roost_dkim_show, roost_dkim_create, roost_dkim_import, roost_dkim_rotate, roost_dkim_activate, roost_dns;
static const struct cli_command *const domain_commands[] = {
	&roost_domain, &roost_domain_create, &roost_domain_set, &roost_domain_limit, &roost_domain_suspend,
	&roost_domain_resume, &roost_domain_delete, &roost_domain_list,
	&roost_domain_show, &roost_quota, &roost_quota_show, &roost_quota_set, &roost_quota_remove, &roost_quota_list,
	&roost_dkim, &roost_dkim_show, &roost_dkim_create, &roost_dkim_import, &roost_dkim_rotate, &roost_dkim_activate,
	&roost_dns, NULL
};

extern const struct cli_command
	roost_folder, roost_folder_create, roost_folder_delete, roost_folder_rename, roost_folder_list, roost_acl,
	roost_acl_list, roost_acl_show, roost_acl_set, roost_acl_remove, roost_group, roost_group_create,
	roost_group_delete, roost_group_add, roost_group_remove, roost_group_list, roost_group_show;
extern const struct cli_command roost_folder_read_state;
static const struct cli_command *const sharing_commands[] = {
	&roost_folder, &roost_folder_create, &roost_folder_delete, &roost_folder_rename, &roost_folder_list,
	&roost_folder_read_state, &roost_acl,
	&roost_acl_list, &roost_acl_show, &roost_acl_set, &roost_acl_remove, &roost_group, &roost_group_create,
	&roost_group_delete, &roost_group_add, &roost_group_remove, &roost_group_list, &roost_group_show, NULL
};

extern const struct cli_command
	roost_calendar, roost_calendar_list, roost_calendar_create, roost_calendar_set, roost_calendar_delete,
	roost_calendar_share, roost_calendar_unshare, roost_calendar_import, roost_calendar_export,
	roost_calendar_feed, roost_addressbook, roost_addressbook_list, roost_addressbook_create,
	roost_addressbook_set, roost_addressbook_delete, roost_addressbook_share, roost_addressbook_unshare,
	roost_addressbook_import, roost_addressbook_export, roost_calendar_rewind, roost_addressbook_rewind;
static const struct cli_command *const collection_commands[] = {
	&roost_calendar, &roost_calendar_list, &roost_calendar_create, &roost_calendar_set, &roost_calendar_delete,
	&roost_calendar_share, &roost_calendar_unshare, &roost_calendar_import, &roost_calendar_export,
	&roost_calendar_rewind, &roost_calendar_feed, &roost_addressbook, &roost_addressbook_list, &roost_addressbook_create,
	&roost_addressbook_set, &roost_addressbook_delete, &roost_addressbook_share, &roost_addressbook_unshare,
	&roost_addressbook_import, &roost_addressbook_export, &roost_addressbook_rewind, NULL
};

extern const struct cli_command
	roost_backup, roost_restore, roost_adopt_storage, roost_undelete,
	roost_quarantine, roost_quarantine_list, roost_quarantine_release, roost_quarantine_delete;
static const struct cli_command *const backup_commands[] = {
	&roost_backup, &roost_restore, &roost_adopt_storage, &roost_undelete,
	&roost_quarantine, &roost_quarantine_list, &roost_quarantine_release, &roost_quarantine_delete, NULL
};

extern const struct cli_command
	roost_import, roost_import_site, roost_export, roost_standby, roost_standby_list, roost_standby_adopt,
	roost_standby_drop;
extern const struct cli_command roost_cyrus, roost_cyrus_admit, roost_cyrus_move, roost_cyrus_end;
static const struct cli_command *const migration_commands[] = {
	&roost_import, &roost_import_site, &roost_export, &roost_standby, &roost_standby_list, &roost_standby_adopt,
	&roost_standby_drop,
	&roost_cyrus, &roost_cyrus_admit, &roost_cyrus_move, &roost_cyrus_end, NULL
};

extern const struct cli_command
	roost_host, roost_host_list, roost_host_add, roost_host_replace, roost_host_remove, roost_host_maintenance,
	roost_host_alone, roost_host_rename, roost_host_serve;
extern const struct cli_command
	roost_failover, roost_promote, roost_wait, roost_wait_spare, roost_wait_in_sync, roost_wait_ready, roost_server,
	roost_server_drain, roost_server_undrain, roost_server_forget, roost_server_trust, roost_partition, roost_partition_list,
	roost_partition_drain, roost_partition_remove, roost_rebalance;
extern const struct cli_command roost_clock, roost_clock_confirm, roost_crash, roost_crash_retry;
extern const struct cli_command
	roost_archive, roost_archive_status, roost_archive_recall, roost_archive_resume, roost_archive_new_key,
	roost_archive_init, roost_archive_drop_holds;
static const struct cli_command *const server_commands[] = {
	&roost_host, &roost_host_list, &roost_host_add, &roost_host_replace, &roost_host_remove, &roost_host_maintenance,
	&roost_host_alone, &roost_host_rename, &roost_host_serve,
	&roost_failover, &roost_promote, &roost_wait, &roost_wait_spare, &roost_wait_in_sync, &roost_wait_ready, &roost_server,
	&roost_server_drain, &roost_server_undrain, &roost_server_forget, &roost_server_trust, &roost_partition, &roost_partition_list,
	&roost_partition_drain, &roost_partition_remove, &roost_rebalance, &roost_clock, &roost_clock_confirm,
	&roost_crash, &roost_crash_retry,
	&roost_archive, &roost_archive_status,
	&roost_archive_recall, &roost_archive_resume, &roost_archive_new_key, &roost_archive_init,
	&roost_archive_drop_holds, NULL
};

extern const struct cli_command
	roost_verify, roost_rebuild, roost_reindex, roost_resync, roost_replace, roost_salvage, roost_salvage_list,
	roost_salvage_show, roost_salvage_apply, roost_salvage_discard, roost_salvage_take, roost_dump, roost_compact;
static const struct cli_command *const repair_commands[] = {
	&roost_verify, &roost_rebuild, &roost_reindex, &roost_resync, &roost_replace, &roost_salvage,
	&roost_salvage_list, &roost_salvage_show, &roost_salvage_apply, &roost_salvage_discard, &roost_salvage_take,
	&roost_dump, &roost_compact, NULL
};

extern const struct cli_command roost_admin, roost_admin_appoint, roost_admin_dismiss, roost_admin_list;
extern const struct cli_command roost_token, roost_token_create, roost_token_list, roost_token_revoke, roost_audit;
static const struct cli_command *const api_commands[] = {
	&roost_admin, &roost_admin_appoint, &roost_admin_dismiss, &roost_admin_list,
	&roost_token, &roost_token_create, &roost_token_list, &roost_token_revoke, &roost_audit, NULL
};

extern const struct cli_command
	roost_mupdate, roost_mupdate_export, roost_mupdate_import, roost_mupdate_convert, roost_mupdate_etcd,
	roost_backend, roost_frontend, roost_login, roost_login_slowed, roost_login_unblock,
	roost_frontend_forget;
static const struct cli_command *const daemon_commands[] = {
	&roost_mupdate, &roost_mupdate_export, &roost_mupdate_import, &roost_mupdate_convert, &roost_mupdate_etcd,
	&roost_backend, &roost_frontend, &roost_login, &roost_login_slowed, &roost_login_unblock,
	&roost_frontend_forget, NULL
};

const struct command_group command_groups[] = {
	{ "Get started", start_commands },          { "Monitor the cluster", monitor_commands },
	{ "Manage users", user_commands },          { "Manage addresses and rules", address_commands },
	{ "Share folders", sharing_commands },      { "Manage domains and quotas", domain_commands },
	{ "Manage calendars and contacts", collection_commands },
	{ "Back up and restore", backup_commands }, { "Migrate from and to other mail servers", migration_commands },
	{ "Manage servers", server_commands },      { "Check and repair a member", repair_commands },
	{ "Control access to the API", api_commands }, { "Run the daemons", daemon_commands },
	{ 0 },
};
/* clang-format on */
