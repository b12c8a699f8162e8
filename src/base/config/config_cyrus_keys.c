/* The keys of Cyrus 2.4 to 3.12 that Roost lacks or reads differently. docs/reference/cyrus-keys.md is made from these
 * tables. Wildcards stand only where no misspelt key of Roost's can hide. */
#include "config_private.h"

const struct cyrus_synonym cyrus_synonyms[] = {
	{ "autocreate_quota", "autocreate_quota", CYRUS_KIB },
	{ "autocreate_quota_messages", "autocreate_quota_messages", CYRUS_SAME },
	{ "autocreateinboxfolders", "autocreate_inbox_folders", CYRUS_SAME },
	{ "autocreatequota", "autocreate_quota", CYRUS_KIB },
	{ "autocreatequotamsg", "autocreate_quota_messages", CYRUS_SAME },
	{ "autosubscribeinboxfolders", "autocreate_subscribe_folders", CYRUS_SAME },
	{ "boundary_limit", "mime_max_depth", CYRUS_SAME },
	{ "createonpost", "autocreate_post", CYRUS_SAME },
	{ "debug", "log_level", CYRUS_SAME },
	{ "defaultserver", "serverlist", CYRUS_SAME },
	{ "expunge_mode", "expunge_mode", CYRUS_SAME },
	{ "failedloginpause", "login_delay_ms", CYRUS_SECONDS_AS_MS },
	{ "ldap_servers", "ldap_uri", CYRUS_SAME },
	{ "ldap_timeout", "ldap_timeout", CYRUS_SECONDS },
	{ "ldap_tls_cacert_dir", "ldap_ca_dir", CYRUS_SAME },
	{ "ldap_tls_cacert_file", "ldap_ca_file", CYRUS_SAME },
	{ "ldap_tls_cert", "ldap_client_cert", CYRUS_SAME },
	{ "ldap_tls_key", "ldap_client_key", CYRUS_SAME },
	{ "maxargssize", "imap_max_command", CYRUS_BYTES },
	{ "maxliteral", "imap_max_literal", CYRUS_BYTES },
	{ "maxmessagesize", "maxmessagesize", CYRUS_BYTES },
	{ "maxquoted", "imap_max_line", CYRUS_BYTES },
	{ "mupdate_username", "mupdate_authname", CYRUS_SAME },
	{ "poptimeout", "pop3_timeout_s", CYRUS_MINUTES },
	{ "ptscache_timeout", "ptscache_timeout", CYRUS_SECONDS },
	{ "quotawarnkb", "quotawarnkb", CYRUS_KIB },
	{ "quotawarnpercent", "quotawarn", CYRUS_SAME },
	{ "quotawarnsize", "quotawarnkb", CYRUS_KIB },
	{ "sasl_pwcheck_method", "sasl_pwcheck_method", CYRUS_SAME },
	{ "timeout", "imap_idle_timeout_s", CYRUS_MINUTES },
	{ "tls_ca_file", "tls_client_ca_file", CYRUS_SAME },
	{ "tls_cert_file", "tls_server_cert", CYRUS_SAME },
	{ "tls_key_file", "tls_server_key", CYRUS_SAME },
	{ "tls_server_ca_file", "tls_client_ca_file", CYRUS_SAME },
	{ "virtdomains", "virtdomains", CYRUS_SAME },
	{ NULL, NULL, CYRUS_SAME },
};

const struct cyrus_group cyrus_groups[] = {
	{ CYRUS_REFUSED,
	  "Roost serves JMAP, CalDAV and CardDAV at https_listen, and no other module: set that key, and remove this line",
	  "httpmodules" },
	{ CYRUS_REFUSED, "Roost serves no news: keep a Cyrus server for that, and remove this line",
	  "newspeer newspostuser" },
	{ CYRUS_DOUBTFUL, "Roost serves only the collections below #calendars and #addressbooks",
	  "calendarprefix=#calendars addressbookprefix=#addressbooks" },
	{ CYRUS_REFUSED,
	  "members of a server replicate automatically: set sync_peers and sync_listen, and remove this line",
	  "sync_host *_sync_host sync_rightnow_channel replicaonly" },
	{ CYRUS_REFUSED, "a daemon is a frontend or a backend: run one of each, and use sync_peers for replicas",
	  "mupdate_config=standard" },
	{ CYRUS_REFUSED,
	  "everybody logs in with an account: make one for guests, and list those who act for others in proxyservers",
	  "allowanonymouslogin loginuseacl" },
	{ CYRUS_REFUSED, "Roost has no SASL plug-ins: use users_file, or sasl_pwcheck_method: saslauthd",
	  "sasl_auxprop_plugin=sasldb sasl_sql_* sasl_ldapdb_* sasl_canon_user_plugin sasl_authdaemond_path "
	  "sasl_keytab sasl_opiekeys sasl_ntlm_* sasl_otp_mda sasl_srp_mda" },
	{ CYRUS_REFUSED,
	  "Roost accepts SCRAM without TLS: to require TLS, open only imaps_listen and pop3s_listen to clients",
	  "tls_required sasl_minimum_layer" },
	{ CYRUS_REFUSED,
	  "client certificates are optional, and for users only: put CAs and revocation lists into tls_login_ca_file",
	  "tls_require_cert tls_client_certs=optional|0 tls_crl_file tls_client_cert tls_client_key" },
	{ CYRUS_REFUSED, "Roost accepts TLS 1.2 and later: to allow less, put a TLS proxy before it",
	  "tls_versions=*tls1_2*" },
	{ CYRUS_REFUSED,
	  "these names are fixed (Other Users, Shared Folders, DELETED): remove this line, and let clients list their folders again",
	  "userprefix=Other?Users sharedprefix=Shared?Folders deletedprefix=DELETED" },
	{ CYRUS_REFUSED,
	  "only the rights on a mailbox decide who sees and changes it: set them with SETACL, and remove this line",
	  "acl_admin_implies_write allowsetacl=1 anyoneuseracl=1 autocreate_acl deleteright=c|x "
	  "implicit_owner_rights=lkxan|lkxa|lca disable_user_namespace disable_shared_namespace popuseacl readonly "
	  "fastmailsharing allowurlauth=1" },
	{ CYRUS_REFUSED,
	  "a login names a user and no folder: change the clients that log in as user+folder, and remove this line",
	  "imapmagicplus popsubfolders" },
	{ CYRUS_REFUSED, "Roost keeps scripts with the mail: upload them by ManageSieve, and remove this line",
	  "sieveusehomedir" },
	{ CYRUS_REFUSED, "new users get no copy of a script: name it in sieve_default", "autocreate_sieve_script" },
	{ CYRUS_REFUSED, "Sieve creates any missing folder or none: set anysievefolder, or use fileinto :create",
	  "autocreate_sieve_folders autosievefolders" },
	{ CYRUS_REFUSED, "new users are subscribed to their own folders only: subscribe them to shared ones by IMAP",
	  "autocreate_subscribe_sharedfolders autocreate_subscribe_sharedfolders_all autosubscribesharedfolders "
	  "autosubscribe_all_sharedfolders" },
	{ CYRUS_REFUSED,
	  "Roost calls no notifier or annotator: use webhook_url, IMAP's NOTIFY, or a script in sieve_before with notify by mailto",
	  "sievenotifier=mailto mailnotifier=null event_notifier notify_external annotation_callout aps_topic" },
	{ CYRUS_REFUSED, "this is the MTA's job: configure it there, and remove this line",
	  "reject8bit lmtp_catchall_mailbox srs_domain" },
	{ CYRUS_REFUSED, "Roost counts differently: use max_connections_per_address and max_connections_per_user",
	  "maxlogins_per_host maxlogins_per_user" },
	{ CYRUS_REFUSED, "Roost has no such limit: use MESSAGE quotas", "mailbox_maxmessages_email" },
	{ CYRUS_REFUSED, "Roost uses LDAP version 3 with a simple bind: set ldap_bind_dn and ldap_password",
	  "ldap_sasl ldap_authz ldap_id ldap_mech ldap_realm ldap_sasl_authc ldap_sasl_authz ldap_sasl_mech "
	  "ldap_sasl_password ldap_sasl_realm ldap_version=3" },
	{ CYRUS_REFUSED, "Roost does not look domains up in LDAP: use placeholders in ldap_base, such as dc=%2,dc=%1",
	  "ldap_domain_base_dn" },
	{ CYRUS_REFUSED, "backups are made by roost backup: run it from a timer, and remove this line",
	  "backuppartition-* xbackup_enabled" },
	{ CYRUS_REFUSED,
	  "new mail is stored in partition-NAME: set archive_url to move old mail to a bucket, and remove this line",
	  "object_storage_enabled" },
	{ CYRUS_REFUSED, "Roost has no such switch: remove this line if your clients can do without",
	  "autoexpunge suppress_capabilities specialuse_extra specialuse_nochildren mailbox_default_options "
	  "popuseimapflags plaintextloginalert quota_use_conversations annotation_enable_legacy_commands "
	  "auth_userexists" },
	{ CYRUS_DOUBTFUL,
	  "this directory is not used: set archive_url to move old mail to a slow disk or a bucket; otherwise partition-NAME needs room for it",
	  "archivepartition-*" },
	{ CYRUS_IGNORED, "set archive_url for an archive, and archive_after_s for the age at which mail moves there",
	  "archive_enabled archive_days archive_after" },
	{ CYRUS_DOUBTFUL,
	  "this directory is not used: metadata goes with its mailbox to partition-NAME, which needs room for it",
	  "metapartition-*" },
	{ CYRUS_DOUBTFUL, "Roost writes no log for sync_client or squatter: members replicate by sync_peers",
	  "sync_log sync_log_chain" },
	{ CYRUS_DOUBTFUL, "Roost does not read sasldb: add the users with roost user add, or use saslauthd -a sasldb",
	  "sasl_sasldb_path sasl_auto_transition" },
	{ CYRUS_DOUBTFUL, "realms are not checked: every user that users_file or saslauthd knows may log in",
	  "loginrealms" },
	{ CYRUS_DOUBTFUL, "the system's configuration of OpenSSL chooses ciphers and curves: set them there",
	  "tls_ciphers=DEFAULT tls_cipher_list=DEFAULT tls_eccurve=prime256v1 tls_prefer_server_ciphers "
	  "tls_server_dhparam" },
	{ CYRUS_DOUBTFUL,
	  "the CAs are the system's, or those in tls_client_ca_file (daemons) and tls_login_ca_file (users)",
	  "tls_ca_path=/etc/ssl/certs tls_client_ca_dir=/etc/ssl/certs tls_server_ca_dir=/etc/ssl/certs" },
	{ CYRUS_DOUBTFUL, "STARTTLS is offered wherever there is a certificate", "allowstarttls=1" },
	{ CYRUS_DOUBTFUL, "libldap's configuration decides this: set it in ldap.conf",
	  "ldap_ciphers ldap_verify_peer=1 ldap_tls_check_peer=1 ldap_tls_ciphers ldap_deref=never" },
	{ CYRUS_DOUBTFUL, "folder names in scripts are UTF-8: rewrite those in modified UTF-7",
	  "sieve_utf8fileinto=1" },
	{ CYRUS_DOUBTFUL, "roost audit shows administrative changes and access, and roost trace shows deliveries",
	  "auditlog" },
	{ CYRUS_DOUBTFUL,
	  "the service manager chooses the account, and the system the source address and marking of packets",
	  "cyrus_user cyrus_group client_bind qosmarking=cs0" },
	{ CYRUS_DOUBTFUL, "serverlist, defaultpartition and placement-NAME decide where new users are placed",
	  "partition_select_mode partition_select_exclude partition_select_usage_reinit "
	  "partition_select_soft_usage_limit serverlist_select_mode serverlist_select_usage_reinit "
	  "serverlist_select_soft_usage_limit" },
	{ CYRUS_DOUBTFUL, "metrics are served at admin_listen, without a login", "prometheus_enabled" },
	{ CYRUS_DOUBTFUL, "Roost has no such switch, and clients may notice",
	  "altprefix allowapop allowdeleted conversations crossdomains crossdomains_onlyother delete_unsubscribe "
	  "foolstupidclients ignorereference imapidresponse=1 serverinfo=1 munge8bit mailbox_initial_flags "
	  "popexpiretime=-1 search_fuzzy_always search_attachment_extractor_url specialuse_protect "
	  "sieve_use_lmtp_reject=1 lmtp_strict_rfc2821=1 lmtp_exclude_specialuse=?Snoozed notesmailbox "
	  "internaldate_heuristic=standard postmaster=postmaster admins_get_internal_seen expunge_days "
	  "unix_group_enable" },
	{ CYRUS_IGNORED, "Roost has its own files and databases",
	  "annotation_db backup_db conversations_db duplicate_db mboxkey_db mboxlist_db ptscache_db quota_db "
	  "search_indexed_db seenstate_db sortcache_db subscription_db statuscache_db sync_cache_db tlscache_db "
	  "tls_sessions_db userdeny_db zoneinfo_db annotation_db_path backup_db_path duplicate_db_path "
	  "jmap_emailsearch_db_path mboxlist_db_path newsrc_db_path ptscache_db_path quota_db_path "
	  "statuscache_db_path sync_cache_db_path tlscache_db_path tls_sessions_db_path userdeny_db_path "
	  "zoneinfo_db_path berkeley_* skiplist_always_checkpoint skiplist_unsafe sql_database sql_engine "
	  "sql_hostnames sql_passwd sql_user sql_usessl archive_maxsize "
	  "archive_keepflagged metapartition_files hashimapspool fulldirhash mailbox_legacy_dirs mboxname_lockpath "
	  "proc_path temp_path umask guid_mode singleinstancestore statuscache reverseacls reverseuniqueids "
	  "improved_mboxlist_sort flushseenstate global_lock maxheaderlines savedate md5_dir md5_user_map sha1_dir" },
	{ CYRUS_IGNORED, "Roost has no such helper processes",
	  "idlesocket idlemethod imapidlepoll notifysocket ptloader_sock master_bind_errors_fatal master_pid_file "
	  "master_ready_file mupdate_workers_max mupdate_workers_maxspare mupdate_workers_minspare "
	  "mupdate_workers_start mupdate_connections_max lmtp_preparse" },
	{ CYRUS_IGNORED, "see log_target, log_facility and log_level",
	  "syslog_prefix syslog_facility chatty commandmintimer debug_* iolog lock_debugtime logtimestamps "
	  "telemetry_bysessionid fatals_abort" },
	{ CYRUS_IGNORED, "each partition has its own search index: see search_index",
	  "*searchpartition-* defaultsearchtier search_batchsize search_index_language search_index_parts "
	  "search_index_skip_domains search_index_skip_users search_query_language search_normalisation_max "
	  "search_engine search_index_headers search_maxtime search_maxsize search_queryscan search_skipdiacrit "
	  "search_skiphtml search_whitespace search_snippet_length search_stopword_path "
	  "search_attachment_extractor_*" },
	{ CYRUS_IGNORED, "Roost keeps scripts with the mail, and compiles and serves them itself",
	  "sievedir sieve_folder sieve_allowreferrals sieve_sasl_send_unsolicited_capability "
	  "sieve_sasl_expect_unsolicited_capability rfc3028_strict generate_compiled_sieve_script "
	  "autocreate_sieve_compiled_script autocreate_sieve_script_compile autocreate_sieve_script_compiled "
	  "sendmail_auth_id" },
	{ CYRUS_IGNORED, "daemons choose how they connect to each other, and frontends never refer clients",
	  "mupdate_realm mupdate_retry_delay proxy_realm proxy_compress proxyd_allow_status_referral "
	  "proxyd_disable_mailbox_referrals force_sasl_client_mech client_timeout client_bind_name lmtptxn_timeout "
	  "tcp_keepalive tcp_keepalive_cnt tcp_keepalive_idle tcp_keepalive_intvl smtp_auth_realm" },
	{ CYRUS_IGNORED, "it tunes what Roost does in one way only",
	  "allowallsubscribe allowspecialusesubfolder annotation_allow_undefined annotation_definitions "
	  "disconnect_on_vanished_mailbox imapidletimeout literalminus maxword plaintextloginpause popminpoll "
	  "poppollpadding rfc2046_strict rfc2047_utf8 soft_noauth specialusealways tls_session_timeout "
	  "sasl_maximum_layer sasl_log_level sasl_plugin_list sasl_reauth_timeout ldap_group_base ldap_group_filter "
	  "ldap_group_scope ldap_restart ldap_size_limit ldap_time_limit" },
	{ CYRUS_IGNORED, "it is for Cyrus's sync_client",
	  "sync_authname sync_batchsize sync_log_channels sync_log_unsuppressable_channels sync_password sync_port "
	  "sync_realm sync_reconnect_maxwait sync_repeat_interval sync_shutdown_file sync_timeout sync_try_imap "
	  "sync_compress sync_machineid sync_batch_size *_sync_* *_shutdown_file auth_notreplicaonly" },
	{ CYRUS_IGNORED, "Roost's JMAP has its own keys", "jmap*" },
	{ CYRUS_IGNORED, "Roost's CalDAV and CardDAV have no such setting",
	  "caldav_* calendar_* carddav_* dav* icalendar_max_size imipnotifier mailbox_maxmessages_addressbook "
	  "mailbox_maxmessages_calendar vcard_max_size zoneinfo_dir" },
	{ CYRUS_IGNORED, "it belongs to a feature that Roost does not have",
	  "afspts_* allownewnews annotation_callout_disable_append aps_* backup_compact_minsize "
	  "backup_compact_maxsize backup_compact_work_threshold backup_staging_path backup_retention_days "
	  "backup_retention backup_keep_previous caringo_* conversations_* "
	  "event_content_inclusion_mode event_content_size event_exclude_flags event_exclude_specialuse "
	  "event_extra_params event_groups httpallowcompress httpallowcors httpallowtrace httpallowedurls "
	  "httpcontentmd5 httpdocroot httpkeepalive httplogheaders httpprettytelemetry httptimeout http_h2_altsvc "
	  "http_jwt_key_dir http_jwt_max_age ischedule_* ldap_domain_filter "
	  "ldap_domain_name_attribute ldap_domain_scope ldap_domain_result_attribute "
	  "netscapeurl newsaddheaders newsgroups "
	  "newsmaster newsprefix newsspool nntptimeout object_storage_dummy_spool openio_* prometheus_* ptskrb5_* "
	  "restore_authname restore_password restore_realm rss_* srs_alwaysrewrite srs_hashlength srs_secrets "
	  "srs_separator srvtab virusscan_* webdav_* websocket_timeout" },
	{ CYRUS_IGNORED, NULL, NULL },
};
