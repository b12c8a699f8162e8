/* metric_table.c - type and help of every metric. tests/lint compares it with the code and with
 * docs/reference/metrics.md. */
#include "metric.h"

const struct metric_row metric_rows[] = {
	/* Backends: replication */
	{ "roost_master", "gauge", "1 if this member is master and may serve, else 0" },
	{ "roost_epoch", "gauge",
	  "number of the server's configuration; it grows with every change of master or of the in-sync set" },
	{ "roost_lsn", "gauge", "last journal entry here" },
	{ "roost_applied_lsn", "gauge", "last entry that is visible to clients here" },
	{ "roost_peer_lag", "gauge", "on a master, for each other member: entries that it does not have yet" },
	{ "roost_copy_octets_total", "counter", "bytes of snapshots sent to other members" },
	{ "roost_copy_left_octets", "gauge", "bytes of a snapshot that this member has yet to receive" },
	{ "roost_directory_conflicts_total", "counter",
	  "mailboxes that were found here and, in the directory, at another server" },
	{ "roost_salvage_kept", "gauge", "salvaged items that wait for an operator's decision" },
	{ "roost_salvage_pending", "gauge", "salvaged items that the master has yet to merge" },

	/* Backends: journal and damage */
	{ "roost_turns_total", "counter", "group commits" },
	{ "roost_turn_intents_total", "counter", "clients' changes in them" },
	{ "roost_journal_syncs_total", "counter", "syncs of the journal" },
	{ "roost_journal_bytes", "gauge", "size of the journal" },
	{ "roost_digest_differences_total", "counter", "comparisons with the master that showed a difference" },
	{ "roost_verified_octets_total", "counter", "bytes of the journal that were checked for damage" },
	{ "roost_verify_passes_total", "counter", "complete passes over the journal" },
	{ "roost_entries_damaged_total", "counter", "damaged entries that were found" },
	{ "roost_entries_mended_total", "counter", "damaged entries that were repaired from another member" },
	{ "roost_entries_not_mended_total", "counter", "attempts to repair an entry that failed" },

	/* Backends: clients */
	{ "roost_imap_sessions", "gauge", "open IMAP sessions" },
	{ "roost_lmtp_sessions", "gauge", "open LMTP sessions" },
	{ "roost_managesieve_sessions", "gauge", "open ManageSieve sessions" },
	{ "roost_pop3_sessions", "gauge", "open POP3 sessions" },
	{ "roost_imap_commands_total", "counter", "IMAP commands" },
	{ "roost_logins_total", "counter", "successful logins" },
	{ "roost_login_failures_total", "counter", "failed logins" },
	{ "roost_lmtp_accepted_total", "counter", "recipients whose delivery was accepted" },
	{ "roost_lmtp_refused_total", "counter", "recipients whose delivery was refused" },
	{ "roost_lmtp_duplicates_total", "counter", "deliveries that the mailbox had already" },
	{ "roost_lmtp_octets_total", "counter", "bytes of messages received by LMTP" },
	{ "roost_limits_hit_total", "counter", "commands and deliveries refused because of a configured limit" },
	{ "roost_sieve_cache_bytes", "gauge", "memory of compiled scripts that are not in use (sieve_cache)" },
	{ "roost_sieve_compilations_total", "counter",
	  "scripts that were compiled because the cache did not have them" },
	{ "roost_sieve_decided_total", "counter", "deliveries that were done as scripts said" },
	{ "roost_sieve_failed_total", "counter", "deliveries whose scripts failed" },
	{ "roost_over_quota_total", "counter", "commands and deliveries refused because of a quota" },
	{ "roost_inflight_octets", "gauge", "bytes of messages in memory" },

	/* Backends: search index */
	{ "roost_search_lag", "gauge", "journal entries that may have brought messages which the index lacks" },
	{ "roost_search_texts", "gauge", "texts in the index" },
	{ "roost_search_octets", "gauge", "size of the index" },
	{ "roost_search_asked_total", "counter", "searches that asked the index" },
	{ "roost_search_answered_total", "counter", "searches that the index could narrow down" },
	{ "roost_search_failures_total", "counter", "errors while the index was read or written" },
	{ "roost_search_anew_total", "counter", "times that the index was rebuilt" },

	/* Backends: outbox */
	{ "roost_outbox_jobs", "gauge", "jobs that wait, on all partitions" },
	{ "roost_outbox_oldest_seconds", "gauge", "age of the oldest one" },
	{ "roost_outbox_sent_total", "counter", "jobs that were done" },
	{ "roost_outbox_deferred_total", "counter", "attempts after which the job waits for another" },
	{ "roost_outbox_failed_total", "counter", "jobs that were given up" },

	/* Frontends */
	{ "roost_frontend_imap_sessions", "gauge", "open IMAP sessions" },
	{ "roost_frontend_lmtp_sessions", "gauge", "open LMTP sessions" },
	{ "roost_frontend_managesieve_sessions", "gauge", "open ManageSieve sessions" },
	{ "roost_frontend_pop3_sessions", "gauge", "open POP3 sessions" },
	{ "roost_frontend_draining", "gauge", "1: the process accepts no connection any more, and its sessions go on" },
	{ "roost_frontend_logins_total", "counter", "successful logins" },
	{ "roost_frontend_login_failures_total", "counter", "failed logins" },
	{ "roost_frontend_commands_total", "counter", "IMAP commands" },
	{ "roost_frontend_accepted_total", "counter", "recipients whose delivery was accepted" },
	{ "roost_frontend_refused_total", "counter", "recipients whose delivery was refused" },
	{ "roost_frontend_resent_total", "counter", "deliveries and commands that were sent again to a new master" },
	{ "roost_frontend_inflight_octets", "gauge", "bytes of messages in memory" },
	{ "roost_frontend_mailboxes", "gauge", "mailboxes in the frontend's list" },

	/* The mupdate server */
	{ "roost_directory_mailboxes", "gauge", "mailboxes on record" },
	{ "roost_directory_sessions", "gauge", "open connections" },
	{ "roost_directory_followers", "gauge", "sessions that receive updates: frontends and followers" },
	{ "roost_directory_commands_total", "counter", "commands" },
	{ "roost_directory_logins_total", "counter", "successful logins" },
	{ "roost_directory_moves_total", "counter", "active mailboxes that went to another server" },
	{ "roost_directory_connected", "gauge", "only on a follower: 1 if it is connected to its server" },
	{ "roost_directory_store_up", "gauge", "1 if the store of the records is in reach" },
	{ "roost_directory_user_jobs", "gauge",
	  "users who are being renamed or deleted: not all servers have done their part" },
	{ "roost_directory_ignored_total", "counter",
	  "writes of Cyrus members that are not master, which change nothing" },
	{ "roost_directory_commits_total", "counter", "durable transactions" },
	{ "roost_directory_changes_total", "counter", "changes in them" },
	{ "roost_directory_member_up", "gauge", "for each server and member: 1 if it is connected" },
	{ "roost_directory_master", "gauge", "for each server and member: 1 if the directory names it as master" },
	{ "roost_directory_server_awaited", "gauge", "for each server: 1 if it has yet to report its mailboxes" },

	/* Health */
	{ "roost_frontend_waiting_deliveries", "gauge",
	  "deliveries that wait for a master after an attempt that failed" },
	{ "roost_frontend_reaches", "gauge",
	  "for each server, as target: 1 if the last attempts at its master's IMAP and LMTP succeeded" },
	{ "roost_problem", "gauge", "1 for each problem that the status page shows, by kind, severity and subject" },
	{ "roost_problems", "gauge", "their number for each severity: notice, warning, critical" },
	{ "roost_disk_free_bytes", "gauge",
	  "free space for each partition of a backend; other roles have one, configdirectory" },
	{ "roost_disk_size_bytes", "gauge", "size of the same file system" },
	{ "roost_delivery_seconds", "histogram",
	  "frontends and backends: time from the end of a message to its server's answer" },
	/* Logins */
	{ "roost_login_accepted_total", "counter", "successful logins" },
	{ "roost_login_refused_total", "counter",
	  "failed logins by reason: credentials, token, expired, scope, authorization, malformed" },
	{ "roost_login_turned_away_total", "counter",
	  "logins refused without a check, as their address had failed too often" },
	{ "roost_login_unavailable_total", "counter",
	  "logins that could not be checked: saslauthd or the token issuer gave no answer" },
	{ "roost_login_slowed_addresses", "gauge", "addresses whose logins are slowed down" },
	{ "roost_login_checks_waiting", "gauge",
	  "questions to saslauthd or the issuer that wait; only where one is configured" },
	{ "roost_login_tokens_remembered", "gauge",
	  "positive answers of the issuer that are remembered; only with an issuer" },
	{ "roost_login_token_keys", "gauge", "public keys of the issuer; only with an issuer" },

	/* Certificates */
	{ "roost_tls_certificate_expires_seconds", "gauge",
	  "when this daemon's certificate expires, in seconds since 1970" },

	/* The process */
	{ "roost_build_info", "gauge", "always 1, with the version and the role: mupdate, backend or frontend" },
	{ "roost_log_errors_total", "counter", "log events of level error" },
	{ "roost_log_warnings_total", "counter", "log events of level warning" },
	{ "process_cpu_seconds_total", "counter", "processor time of all threads" },
	{ "process_resident_memory_bytes", "gauge", "resident memory, mapped files included" },
	{ "process_virtual_memory_bytes", "gauge", "address space" },
	{ "process_open_fds", "gauge", "open file descriptors" },
	{ "process_max_fds", "gauge", "limit of open file descriptors" },
	{ "process_start_time_seconds", "gauge", "when the daemon started, in seconds since 1970" },

	/* Webhook and OpenTelemetry */
	{ "roost_events_sent_total", "counter", "events that the receiver has accepted" },
	{ "roost_events_lost_total", "counter", "events that were given up" },
	{ "roost_events_failures_total", "counter", "requests to the receiver that failed" },
	{ "roost_events_waiting", "gauge", "events that wait for the receiver" },
};

const size_t metric_row_count = sizeof(metric_rows) / sizeof(metric_rows[0]);
