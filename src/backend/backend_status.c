/* backend_status.c - the status page and the metrics of a backend. Any thread. */
#include "backend_private.h"

#include "admins_with_mail.h"
#include "archive.h"
#include "attachment_text.h"
#include "backend_wing.h"
#include "catch_up.h"
#include "forwarding_watch.h"
#include "hidden_mail.h"
#include "indexer.h"
#include "json.h"
#include "metric.h"
#include "new_filters.h"
#include "outbox.h"
#include "receiver.h"
#include "registry_backup.h"
#include "role.h"
#include "script_watch.h"
#include "scripts.h"
#include "store_erase.h"

const char *backend_role_name(const struct readiness *r)
{
	return readiness_allows(r, GATE_CLIENTS) ? "master" : "replica";
}

static uint64_t imap_connections(struct backend *b)
{
	return role_connections(b->role, "imap_listen") + role_connections(b->role, "imaps_listen");
}

static uint64_t lmtp_connections(struct backend *b)
{
	return role_connections(b->role, "lmtp_listen") + role_connections(b->role, "lmtpsocket");
}

static uint64_t pop3_connections(struct backend *b)
{
	return role_connections(b->role, "pop3_listen") + role_connections(b->role, "pop3s_listen");
}

static void partition_json(struct backend *b, struct local_member *d, size_t i, struct buffer *to)
{
	if (d != NULL) {
		member_status_json(d, i, to);
		/* It is read now, so that a command sees the purge that it has just requested. */
		json_key_u64(to, "purge_requested", store_erasure_request(b->stores->stores[i]));
	}
	if (b->mail.indexers[i] != NULL)
		indexer_status_json(b->mail.indexers[i], to);
	else
		json_key_string(to, "search_index", BYTES_LIT("off"));
}

static void journaled_sealing_json(const struct backend *b, struct buffer *to)
{
	struct store_view *v = store_view_open(b->stores->stores[0], NULL);
	struct registry_line line;

	if (v != NULL && registry_backup_find(v, BYTES_LIT(SEALING_RECORD), &line))
		json_key_u64(to, "sealing_journaled", line.version);
	store_view_close(&v);
}

/* The first one's figures are also those of the backend. */
static void partitions_json(struct backend *b, struct local_member *d, struct buffer *to)
{
	if (d != NULL && config_switch(b->cfg, "restrict_backends"))
		journaled_sealing_json(b, to);
	partition_json(b, d, 0, to);
	if (b->stores->count == 1)
		return;
	json_key(to, "partitions");
	buffer_add_u8(to, '{');
	for (size_t i = 0; i < b->stores->count; i++) {
		json_sep(to);
		json_add_text(to, bytes_of(b->stores->names[i]));
		buffer_add_str(to, ":{");
		partition_json(b, d, i, to);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, '}');
}

static void partitions_metrics(struct backend *b, struct local_member *d, struct buffer *to)
{
	struct buffer texts[PARTITIONS_MAX] = { { 0 } };

	for (size_t i = 0; i < b->stores->count; i++) {
		if (d != NULL)
			member_metrics(d, i, &texts[i]);
		if (b->mail.indexers[i] != NULL)
			indexer_metrics(b->mail.indexers[i], &texts[i]);
		if (b->mail.attachment_texts[i] != NULL)
			attachment_texts_metrics(b->mail.attachment_texts[i], &texts[i]);
	}
	metric_merge(to, texts, b->stores->names, b->stores->count);
	archive_metrics(b->own.archive, to);
	for (size_t i = 0; i < b->stores->count; i++)
		buffer_fini(&texts[i]);
}

void backend_status_json(void *arg, struct buffer *to)
{
	struct backend *b = arg;
	struct local_member *d = atomic_load(&b->local_member);
	const struct readiness now = role_readiness(b->role);

	buffer_add_u8(to, '{');
	json_key_string(to, "role", bytes_of(backend_role_name(&now)));
	readiness_json(&now, to);
	json_key_bool(to, "draining", role_is_draining(b->role));
	json_key_u64(to, "writers", config_number(b->cfg, "writers"));
	if (!acl_has_delete_right(b->cfg))
		json_key_bool(to, "lacks_deleteright", true);
	partitions_json(b, d, to);
	if (d != NULL) {
		json_key(to, "problems");
		buffer_add_u8(to, '[');
		member_problems_json(d, to);
		outbox_problems_json(b->outbox, to);
		buffer_add_u8(to, ']');
		outbox_status_json(b->outbox, to);
		new_filters_status_json(b, to);
		admins_with_mail_status_json(to);
		forwarding_watch_status_json(to);
		hidden_mail_status_json(to);
		BACKEND_WINGS_EACH (wing, b, status_json)
			wing->status_json(b, to);
		receiver_status_json(b, to);
		catch_up_status_json(b->catch_up, to);
		json_key_u64(to, "sieve_failing_scripts", script_watch_count());
		json_key_u64(to, "sieve_event_mailboxes", job_queue_length(b->job_queue, LANE_SCRIPTS));
	}
	json_key_u64(to, "imap_sessions", imap_connections(b));
	json_key_u64(to, "lmtp_sessions", lmtp_connections(b));
	json_key_u64(to, "managesieve_sessions", role_connections(b->role, "sieve_listen"));
	json_key_u64(to, "pop3_sessions", pop3_connections(b));
	json_key_u64(to, "lmtp_accepted", atomic_load(&b->counters.lmtp_accepted));
	json_key_u64(to, "lmtp_refused", atomic_load(&b->counters.lmtp_refused));
	json_key_u64(to, "inflight_octets", atomic_load(&b->mail.inflight.now));
	role_facts_json(b->role, to);
	buffer_add_u8(to, '}');
}

void backend_metrics(void *arg, struct buffer *to)
{
	struct backend *b = arg;
	struct local_member *d = atomic_load(&b->local_member);

	partitions_metrics(b, d, to);
	scripts_metrics(b, to);
	if (d != NULL) {
		outbox_metrics(b->outbox, to);
		metric_add(to, "roost_sieve_failing_scripts", script_watch_count());
		metric_add(to, "roost_sieve_event_mailboxes", job_queue_length(b->job_queue, LANE_SCRIPTS));
	}
	metric_add(to, "roost_imap_sessions", imap_connections(b));
	metric_add(to, "roost_lmtp_sessions", lmtp_connections(b));
	metric_add(to, "roost_managesieve_sessions", role_connections(b->role, "sieve_listen"));
	metric_add(to, "roost_pop3_sessions", pop3_connections(b));
	metric_add(to, "roost_imap_commands_total", atomic_load(&b->counters.imap_commands));
	metric_add(to, "roost_logins_total", atomic_load(&b->counters.logins));
	metric_add(to, "roost_login_failures_total", atomic_load(&b->counters.login_failures));
	metric_add(to, "roost_lmtp_accepted_total", atomic_load(&b->counters.lmtp_accepted));
	metric_add(to, "roost_lmtp_refused_total", atomic_load(&b->counters.lmtp_refused));
	metric_add(to, "roost_lmtp_duplicates_total", atomic_load(&b->counters.lmtp_duplicates));
	metric_add(to, "roost_lmtp_octets_total", atomic_load(&b->counters.lmtp_bytes));
	metric_add(to, "roost_sieve_decided_total", atomic_load(&b->counters.sieve_decided));
	metric_add(to, "roost_sieve_failed_total", atomic_load(&b->counters.sieve_failed));
	metric_add(to, "roost_limits_hit_total", atomic_load(&b->counters.limits_hit));
	metric_add(to, "roost_over_quota_total", atomic_load(&b->counters.over_quota));
	metric_add(to, "roost_inflight_octets", atomic_load(&b->mail.inflight.now));
	metric_add(to, "roost_buffered_bytes", atomic_load(&b->mail.inflight.buffered));
	login_service_metrics(b->login_service, to);
	role_facts_metrics(b->role, to);
	tls_metrics(b->tls, to);
}
