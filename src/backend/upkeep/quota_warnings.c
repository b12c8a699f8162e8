/* quota_warnings.c - examines the quota of each mailbox shortly after a commit has changed its messages, by whichever
 * protocol.
 *
 * An attribute of the INBOX has the percentage of the last warning for each resource, and counts the warnings. It is
 * written after the message, whose operation id contains the highest percentage and the count, so the next master does
 * not repeat a warning. */
#include "quota_warnings.h"

#include <sys/param.h>

#include "account_records.h"
#include "clock.h"
#include "import.h"
#include "mailbox_tree.h"
#include "mime_encode.h"
#include "move_gate.h"
#include "new_message.h"
#include "own_address.h"
#include "quota.h"
#include "registry.h"
#include "words.h"
#include "work_survey.h"

#define QUOTA_WARNING_DELAY_MS 500
#define QUOTA_WARNING_RETRY_MS 5000
#define QUOTA_WARNING_RECENT_S 3600
#define QUOTA_WARNING_MARGIN 5 /* percent by which the usage must fall before a warning is repeated */
/* Of a smaller limit, the warnings themselves would take too much. */
#define QUOTA_WARNING_MIN_KIB 100
#define QUOTA_WARNING_MIN_MESSAGES 10
#define WARNED_RESOURCES (QUOTA_MESSAGE + 1)

struct quota_level {
	uint64_t used, limit, percent; /* all 0 if the resource gets no warnings */
	uint64_t warned_percent;       /* as recorded */
};

struct quota_state {
	struct bytes inbox, user; /* in the arena */
	struct quota_level of[WARNED_RESOURCES];
	uint64_t warnings; /* as recorded */
};

bool quota_warnings_check_config(const struct config *c, struct fault *why)
{
	struct bytes rest = config_words(c, "quota_warnings"), word;
	uint64_t percent;

	while (words_next(&rest, &word)) {
		if (!bytes_to_u64(word, 100, &percent))
			return config_fault(c, "quota_warnings", why, "needs numbers from 0 to 100, such as: 80 95");
	}
	return true;
}

/* The highest threshold that is at most PERCENT; 0: there is none. */
static uint64_t quota_threshold(const struct config *c, uint64_t percent)
{
	struct bytes rest = config_words(c, "quota_warnings"), word;
	uint64_t threshold, highest = 0;

	while (words_next(&rest, &word)) {
		if (bytes_to_u64(word, percent, &threshold))
			highest = MAX(highest, threshold);
	}
	return highest;
}

/* ---- reading ---- */

/* False: no limit is large enough for warnings. */
static bool read_quota_levels(const struct quota *q, struct quota_state *s)
{
	for (enum quota_resource r = QUOTA_STORAGE; r < WARNED_RESOURCES; r++) {
		const uint64_t limit = q->limits.limit[r], used = quota_used(q, r);

		if (q->limits.is_limited[r] &&
		    limit >= (r == QUOTA_MESSAGE ? QUOTA_WARNING_MIN_MESSAGES : QUOTA_WARNING_MIN_KIB))
			s->of[r] = (struct quota_level){ .used = used, .limit = limit, .percent = used * 100 / limit };
	}
	return s->of[QUOTA_STORAGE].limit > 0 || s->of[QUOTA_MESSAGE].limit > 0;
}

static uint64_t next_recorded_number(struct bytes *record, uint64_t max, uint64_t fallback)
{
	struct bytes word;
	uint64_t number;

	return words_next(record, &word) && bytes_to_u64(word, max, &number) ? number : fallback;
}

/* Empty if there is none. False: it cannot be read. */
static bool read_inbox_record(struct store_view *v, mailbox_id_t inbox, const char *user, const char *name,
                              struct bytes *value_r)
{
	const struct attribute of = { .user = bytes_of(user), .name = bytes_of(name) };
	const enum store_result result = store_view_attribute(v, inbox, &of, value_r, NULL);

	if (result != STORE_OK)
		*value_r = BYTES_NONE;
	return result == STORE_OK || result == STORE_NO_MAILBOX;
}

/* While an INBOX has only imported mail, a warning would take a UID that the next pass of the import may need. */
static bool read_warning_record(struct store_view *v, const struct mailbox *inbox, struct quota_state *s)
{
	struct bytes value;
	uint64_t last_imported, highest;

	if (!read_inbox_record(v, inbox->id, IMPORT_USER, IMPORT_LAST_UID, &value) ||
	    (bytes_to_u64(value, UINT32_MAX, &last_imported) && inbox->uidnext <= last_imported + 1) ||
	    !read_inbox_record(v, inbox->id, ACCOUNT_USER, QUOTA_WARNED, &value))
		return false;
	highest = next_recorded_number(&value, 100, 0);
	s->warnings = next_recorded_number(&value, UINT32_MAX, 0);
	for (size_t r = 0; r < WARNED_RESOURCES; r++) /* earlier releases record only the highest */
		s->of[r].warned_percent = next_recorded_number(&value, 100, highest);
	return true;
}

/* False: MAILBOX does not count towards a quota whose user can be warned now. */
static bool read_quota_state(struct backend *b, mailbox_id_t mailbox, struct arena *a, struct quota_state *s)
{
	struct mailbox m, inbox;
	struct quota q;
	struct store_view *v = backend_view(b, NULL);
	const bool ok = v != NULL && store_view_mailbox_by_id(v, mailbox, &m, NULL) == STORE_OK &&
	                !names_is_moving(m.name) && store_view_quota_of(v, m.name, &q, NULL) == STORE_OK &&
	                read_quota_levels(&q, s) && names_is_user_root(q.root) &&
	                !names_is_deleted(q.root, NULL, NULL) && !move_gate_has_moved(b, q.root) &&
	                store_view_mailbox(v, q.root, &inbox, NULL) == STORE_OK && read_warning_record(v, &inbox, s);

	if (ok) {
		s->inbox = arena_copy(a, q.root);
		s->user = mailbox_owner_in(a, q.root);
	}
	store_view_close(&v);
	return ok;
}

/* ---- warning ---- */

static const char *quota_amount_text(enum quota_resource r, uint64_t n, struct arena *a)
{
	const char *unit = "KMGTPE";
	double size = (double)n;

	if (r == QUOTA_MESSAGE)
		return arena_printf(a, "%llu messages", (unsigned long long)n);
	for (; size >= 1024 && unit[1] != '\0'; unit++)
		size /= 1024;
	return arena_printf(a, "%.*f %cB", *unit != 'K', size, *unit);
}

/* The postmaster of the default domain has moved with the site. */
static struct bytes quota_warning_domain(const struct backend *b, struct bytes user, struct bytes address)
{
	if (bytes_find(user, '@') == user.n && config_is_set(b->cfg, "site_domain"))
		return bytes_of(config_string(b->cfg, "site_domain"));
	return bytes_from(address, bytes_rfind(address, '@') + 1);
}

static struct bytes quota_warning_text(struct backend *b, const struct quota_state *s, enum quota_resource r,
                                       struct arena *a)
{
	const struct quota_level *l = &s->of[r];
	struct registry_txn *t = registry_read();
	const struct bytes to = arena_copy(a, own_address_main(b, t, s->user, a));
	const struct bytes domain = quota_warning_domain(b, s->user, to);
	struct buffer date = { 0 };
	const char *text;

	registry_end(&t);
	mime_encode_date(&date, clock_wall_s(), 0);
	text = arena_printf(
		a,
		"Date: %.*s\r\nFrom: Mail System <postmaster@%.*s>\r\nTo: <%.*s>\r\nSubject: Your mailbox is %s\r\n"
		"Message-ID: <quota.%llx.%llx@%.*s>\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
		"Content-Type: text/plain; charset=utf-8\r\n\r\n"
		"Your mailbox uses %s, and its limit is %s.\r\nA full mailbox receives no new mail.\r\n\r\n"
		"To make room, delete messages that you no longer need, and then empty the\r\n"
		"Trash folder. Your administrator can also raise the limit.\r\n",
		BYTES_FMT(buffer_bytes(&date)), BYTES_FMT(domain), BYTES_FMT(to),
		l->percent >= 100 ? "full" : arena_printf(a, "%llu%% full", (unsigned long long)l->percent),
		(unsigned long long)clock_wall_us(), (unsigned long long)map_hash(s->inbox), BYTES_FMT(domain),
		quota_amount_text(r, l->used, a), quota_amount_text(r, l->limit, a));
	buffer_fini(&date);
	return bytes_of(text);
}

static bool commit_for_warning(struct task *t, struct intent in)
{
	const struct intent_origin origin = { .via = BYTES_LIT("quota"), .began_ns = clock_mono_ns() };

	in.origin = &origin;
	return task_commit(t, PARTITION_NONE, in).result == STORE_OK;
}

/* The first two words of the record. */
static const char *quota_warning_id(const struct quota_state *s, struct arena *a)
{
	const uint64_t highest = MAX(s->of[QUOTA_STORAGE].warned_percent, s->of[QUOTA_MESSAGE].warned_percent);

	return arena_printf(a, "%llu %llu", (unsigned long long)highest, (unsigned long long)s->warnings);
}

static bool store_quota_warning(struct backend *b, struct task *t, const struct quota_state *s, enum quota_resource r,
                                struct arena *a)
{
	const struct new_message m = new_message_prepare(&b->mail, quota_warning_text(b, s, r, a), &message_as_text, a);
	struct append_target target = {
		.mailbox = s->inbox, .owner = s->user, .internaldate = clock_wall_s(), .quota = QUOTA_CHECK_NONE
	};
	struct intent in = { .op = INTENT_APPEND,
		             .append = { .targets = &target,
		                         .target_count = 1,
		                         .op_id = bytes_of(arena_printf(a, "quota %s", quota_warning_id(s, a))),
		                         .body = m.body,
		                         .structure = m.structure } };

	return commit_for_warning(t, in);
}

static void record_quota_warning(struct task *t, const struct quota_state *s, struct arena *a)
{
	const char *record = arena_printf(a, "%s %llu %llu", quota_warning_id(s, a),
	                                  (unsigned long long)s->of[QUOTA_STORAGE].warned_percent,
	                                  (unsigned long long)s->of[QUOTA_MESSAGE].warned_percent);
	const struct attribute_change change = { .user = BYTES_LIT(ACCOUNT_USER),
		                                 .name = BYTES_LIT(QUOTA_WARNED),
		                                 .value = bytes_of(record),
		                                 .is_set = true };
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .attribute = { .name = s->inbox, .changes = { .at = &change, .count = 1 } } };

	(void)commit_for_warning(t, in);
}

/* A warning never takes the place of the last message that fits. It follows that message instead. */
static bool is_warning_due(const struct config *c, const struct quota_state *s, enum quota_resource r)
{
	return quota_threshold(c, s->of[r].percent) > s->of[r].warned_percent &&
	       (r != QUOTA_MESSAGE || s->of[r].used + 1 != s->of[r].limit);
}

/* It stores at most one warning. That changes the INBOX, which is then examined again. */
static void update_quota_warnings(struct backend *b, struct task *t, struct quota_state *s, struct arena *a)
{
	bool has_changed = false;

	for (struct quota_level *l = s->of; l < s->of + WARNED_RESOURCES; l++) {
		const uint64_t near = quota_threshold(b->cfg, l->percent + QUOTA_WARNING_MARGIN);

		has_changed = has_changed || near < l->warned_percent;
		l->warned_percent = MIN(l->warned_percent, near);
	}
	for (enum quota_resource r = QUOTA_STORAGE; r < WARNED_RESOURCES; r++) {
		if (!is_warning_due(b->cfg, s, r))
			continue;
		s->of[r].warned_percent = quota_threshold(b->cfg, s->of[r].percent);
		s->warnings++;
		has_changed = store_quota_warning(b, t, s, r, a);
		break;
	}
	if (has_changed)
		record_quota_warning(t, s, a);
}

/* False: the mailbox has to be examined again. */
static bool examine_quota_of(struct backend *b, struct task *t, mailbox_id_t mailbox)
{
	const size_t earlier_failures = t->disk_failures;
	struct quota_state s = { 0 };
	struct arena a = { 0 };

	if (read_quota_state(b, mailbox, &a, &s))
		update_quota_warnings(b, t, &s, &a);
	arena_fini(&a);
	return t->disk_failures == earlier_failures && task_may_continue(t);
}

static bool examine_changed_quotas(struct task *t)
{
	struct store_changes changed = background_take_mailboxes(&quota_warnings);
	bool ok = true;

	for (size_t i = 0; i < changed.n; i++) {
		if (!task_may_continue(t) || !examine_quota_of(t->backend, t, changed.of[i].mailbox)) {
			background_add_mailbox(&quota_warnings, changed.of[i].mailbox, changed.of[i].what);
			ok = false;
		}
	}
	store_changes_fini(&changed);
	return ok;
}

static bool has_recent_arrival(struct store_view *v, const struct mailbox *box)
{
	struct view_messages it;
	struct message m;
	bool is_recent;

	store_view_messages(v, box->id, box->uidnext - 1, &it);
	is_recent = view_messages_next(&it, &m) && m.savedate >= clock_wall_s() - QUOTA_WARNING_RECENT_S;
	view_messages_end(&it);
	return is_recent;
}

/* The last master may have ended before it examined a change. Only recent mail counts, so that an upgrade does not
 * warn all users of full mailboxes before the operator can turn the warnings off. */
static bool is_warning_overdue(struct backend *b, struct store_view *v, const struct mailbox *box)
{
	struct quota_state s = { 0 };
	const struct quota_level *storage = &s.of[QUOTA_STORAGE], *messages = &s.of[QUOTA_MESSAGE];
	struct mailbox inbox;
	struct quota q;

	return box->exists > 0 && store_view_quota_of(v, box->name, &q, NULL) == STORE_OK &&
	       read_quota_levels(&q, &s) && quota_threshold(b->cfg, MAX(storage->percent, messages->percent)) > 0 &&
	       has_recent_arrival(v, box) && store_view_mailbox(v, q.root, &inbox, NULL) == STORE_OK &&
	       read_warning_record(v, &inbox, &s) &&
	       (quota_threshold(b->cfg, storage->percent) != storage->warned_percent ||
	        quota_threshold(b->cfg, messages->percent) != messages->warned_percent);
}

static bool has_unexamined_quota(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	return is_warning_overdue(r->backend, r->view, m);
}

static void find_unexamined_quota(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct mailbox box;

	if (what == 0 && store_view_mailbox_by_id(v, id, &box, NULL) == STORE_OK && is_warning_overdue(b, v, &box)) {
		background_add_mailbox(&quota_warnings, id, STORE_CHANGE_MESSAGES);
		background_wake(&quota_warnings, QUOTA_WARNING_DELAY_MS);
	}
}

struct background_job quota_warnings = {
	.name = "quota-warnings",
	.run = examine_changed_quotas,
	.retry_ms = QUOTA_WARNING_RETRY_MS,
	.on_changes = STORE_CHANGE_MESSAGES,
	.delay_ms = QUOTA_WARNING_DELAY_MS,
	.visit = find_unexamined_quota,
	.has_work = has_unexamined_quota,
	.visits_all = true,
};
