/* fe_postfix_log.c - an event has the time of its journal entry. The entries that a crash makes this frontend read
 * again therefore yield identical lines, which `roost trace` shows once. */
#include "fe_postfix_log.h"

#include <stdio.h>
#include <stdlib.h>

#include "address_forms.h"
#include "alloc.h"
#include "file.h"
#include "postfix_log.h"
#include "probe_address.h"
#include "queue_request.h"
#include "registry.h"
#include "target_address.h"
#include "trace.h"

void fe_postfix_log_init(struct fe_postfix_log *log, const struct config *config)
{
	*log = (struct fe_postfix_log){
		.config = config,
		.cursor_path = must_printf("%s/postfix-log-cursor", config_string(config, "configdirectory")),
		.is_saved = true,
	};
	if (!file_read_all(log->cursor_path, QUEUE_MAX_VALUE, &log->cursor, NULL, NULL) ||
	    !queue_cursor_is_valid(buffer_bytes(&log->cursor)))
		buffer_clear(&log->cursor);
}

void fe_postfix_log_save(struct fe_postfix_log *log)
{
	if (log->is_saved)
		return;
	(void)trace_flush(); /* the record itself reports what it has lost */
	log->is_saved = file_replace(log->cursor_path, buffer_bytes(&log->cursor), 0600, NULL);
}

void fe_postfix_log_fini(struct fe_postfix_log *log)
{
	fe_postfix_log_save(log);
	buffer_fini(&log->cursor);
	free(log->cursor_path);
}

/* journalctl writes a text that is not UTF-8 as an array of bytes. */
static struct bytes journal_field(const json_t *entry, const char *name, struct arena *a)
{
	const json_t *value = json_object_get(entry, name);
	uint8_t *raw;

	if (!json_is_array(value))
		return bytes_make(json_string_value(value), json_string_length(value));
	raw = arena_alloc(a, json_array_size(value) + 1);
	for (size_t i = 0; i < json_array_size(value); i++)
		raw[i] = (uint8_t)json_integer_value(json_array_get(value, i));
	return bytes_make(raw, json_array_size(value));
}

/* A probe comes from this host, so a stranger cannot hide a message by imitating one. The line that only names this
 * host as the client is left out for all mail, because it precedes those by which a probe is recognized. */
static bool is_left_out(struct fe_postfix_log *log, const struct trace_line *l)
{
	const struct bytes id = l->text[TRACE_QUEUE], client = l->text[TRACE_CLIENT];
	const bool is_local = bytes_search(client, BYTES_LIT("[127.0.0.1]")) < client.n;
	struct bytes probe;

	if (l->kind == TRACE_MTA_OPENED && is_local && l->text[TRACE_USER].n == 0) {
		struct fe_local_message *m = &log->local[log->local_count++ % FE_RECENT_LOCAL_MESSAGES];

		m->is_probe = false;
		(void)snprintf(m->id, sizeof(m->id), "%.*s", BYTES_FMT(id));
		return true;
	}
	for (struct fe_local_message *m = log->local; id.n > 0 && m < log->local + FE_RECENT_LOCAL_MESSAGES; m++) {
		if (!bytes_equal_str(id, m->id))
			continue;
		if (l->kind == TRACE_MTA_NAMED && bytes_starts(l->text[TRACE_MSGID], BYTES_LIT("roost-probe")))
			m->is_probe = true;
		if (m->is_probe)
			return true;
	}
	return (client.n == 0 || is_local) && probe_address_id(l->text[TRACE_TO], &probe);
}

/* Mail that has not reached LMTP has no other event that names its recipient's account. */
static void name_local_recipient(const struct config *config, struct trace_line *l, struct arena *a)
{
	const struct bytes to = l->text[TRACE_TO];
	struct registry_txn *t;
	struct account account;

	if (to.n == 0 || l->text[TRACE_ID].n > 0 || l->kind == TRACE_MTA_SENT)
		return;
	t = registry_read();
	if (address_domain_is_ours(t, config, address_split(to).domain) &&
	    address_account(t, config, address_registered_form(t, config, to, a), &account))
		l->text[TRACE_USER] = arena_copy(a, bytes_of(account.name));
	registry_end(&t);
}

/* The event gets the alias as its recipient, as the events of LMTP have it. False: it is about no target of an alias.
 */
static bool name_target_of_alias(struct trace_line *l, struct arena *a)
{
	struct target_address target;
	struct registry_txn *t;
	struct account account;

	if (l->kind == TRACE_MTA_REFUSED || !target_address_split(l->text[TRACE_TO], &target))
		return false;
	l->text[TRACE_TO] = target.alias;
	l->text[TRACE_MBOX] = target.label;
	t = registry_read();
	if (target.reference.p[0] == REFERENCE_ACCOUNT && account_by_id(t, bytes_from(target.reference, 1), &account))
		l->text[TRACE_USER] = arena_copy(a, bytes_of(account.name));
	registry_end(&t);
	return true;
}

static void record_postfix_event(struct fe_postfix_log *log, struct trace_line *l, struct arena *a)
{
	if (!name_target_of_alias(l, a))
		name_local_recipient(log->config, l, a);
	if (!config_switch(log->config, "log_addresses") && l->kind != TRACE_MTA_RETURNED &&
	    !(l->kind == TRACE_MTA_FILTERED && bytes_starts(l->text[TRACE_WHY], BYTES_LIT("X-Spam-Flag:"))))
		l->text[TRACE_WHY] = postfix_log_codes(l->text[TRACE_WHY], a);
	if (l->kind != TRACE_MTA_FILTERED || l->text[TRACE_WHY].n > 0)
		trace_tell(l);
}

void fe_postfix_log_add(struct fe_postfix_log *log, const json_t *entry)
{
	struct arena a = { 0 };
	const struct bytes cursor = journal_field(entry, "__CURSOR", &a);
	struct trace_line l;

	if (queue_cursor_is_valid(cursor) && !bytes_equal(cursor, buffer_bytes(&log->cursor))) {
		if (postfix_log_read(journal_field(entry, "SYSLOG_IDENTIFIER", &a), journal_field(entry, "MESSAGE", &a),
		                     &a, &l) &&
		    bytes_to_u64(journal_field(entry, "__REALTIME_TIMESTAMP", &a), INT64_MAX, &l.time_us) &&
		    !is_left_out(log, &l))
			record_postfix_event(log, &l, &a);
		buffer_clear(&log->cursor);
		buffer_add(&log->cursor, cursor);
		log->is_saved = false;
	}
	arena_fini(&a);
}
