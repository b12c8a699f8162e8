/* folder_expiry.c - expunges what has been in a user's Trash or Junk for trash_expire or junk_expire, or for the days
 * that their domain has chosen instead. Each run walks the names of all mailboxes, so it needs no state that a failover
 * or a move could lose. Whatever fails is left to the next run.
 *
 * A folder with old mail can become the Trash by a rename or a new special use. So a walk notes in an attribute when it
 * first finds that a folder expires, and no message counts as older than that note. */
#include <stdio.h>
#include <sys/param.h>

#include "clock.h"
#include "domain.h"
#include "domain_expiry.h"
#include "log.h"
#include "mail_metadata.h"
#include "mailbox_walk.h"
#include "move_gate.h"
#include "naming.h"
#include "registry.h"
#include "store_records.h"
#include "time_trust.h"
#include "user_name.h"
#include "words.h"

#define EXPIRING_SINCE "expiring"       /* ACCOUNT_USER's attribute of a folder: "USES TIME" */
#define FOLDER_EXPIRY_MAX_MESSAGES 1024 /* in one change, besides those of an unknown age */
#define FOLDER_EXPIRY_RETRY_MS 60000
#define FOLDER_EXPIRY_MAX_PAUSE_MS (3600 * 1000)

struct expiry_batch {
	struct backend *backend;
	struct buffer owner;      /* of the last name */
	struct special_uses uses; /* of that owner */
	struct uid_range uids[FOLDER_EXPIRY_MAX_MESSAGES];
	size_t count;
	bool changes_note; /* of the folder, which then has no expired messages */
	char note[48];     /* empty: it is removed */
};

/* In seconds; 0: never. */
struct expiry_ages {
	uint64_t trash, junk;
};

static struct expiry_ages site_expiry_ages(const struct config *c)
{
	return (struct expiry_ages){ config_number(c, "trash_expire"), config_number(c, "junk_expire") };
}

static void apply_domain_expiry(const json_t *record, const char *member, uint64_t *age_s)
{
	const uint64_t days = domain_expiry_days(record, member);

	if (days == DOMAIN_EXPIRY_NEVER)
		*age_s = 0;
	else if (days != DOMAIN_EXPIRY_DEFAULT)
		*age_s = days * 24 * 3600;
}

/* Replace AGES by those that the domain of OWNER has chosen. False: its choice is not known for certain. */
static bool read_domain_ages(const struct config *c, struct bytes owner, struct expiry_ages *ages)
{
	const struct bytes domain = domain_of_user(c, owner);
	struct registry_txn *t;
	const json_t *record;
	bool is_certain;

	if (domain.n == 0)
		return true;
	t = registry_read();
	record = domain_find(t, domain);
	apply_domain_expiry(record, DOMAIN_TRASH_EXPIRY, &ages->trash);
	apply_domain_expiry(record, DOMAIN_JUNK_EXPIRY, &ages->junk);
	is_certain = registry_is_certain(t, REGISTRY_TO_DESTROY);
	registry_end(&t);
	return is_certain;
}

/* Those of USES for which an age is set. */
static unsigned expiring_uses(struct expiry_ages ages, unsigned uses)
{
	return uses & ((ages.trash > 0 ? SPECIAL_USE_TRASH : 0u) | (ages.junk > 0 ? SPECIAL_USE_JUNK : 0u));
}

/* The shorter of the ages that apply to USES; 0: none does. */
static uint64_t expiry_age_s(struct expiry_ages ages, unsigned uses)
{
	const uint64_t trash = (uses & SPECIAL_USE_TRASH) != 0 ? ages.trash : 0;
	const uint64_t junk = (uses & SPECIAL_USE_JUNK) != 0 ? ages.junk : 0;

	return trash == 0 || junk == 0 ? trash + junk : MIN(trash, junk);
}

static unsigned owners_use_of(struct expiry_batch *x, struct store_view *v, struct bytes name)
{
	struct names names = mail_names(&x->backend->mail, BYTES_NONE, false);
	struct buffer owner = { 0 };
	unsigned uses = 0;

	if (names_owner(&names, name, &owner) && !names_is_user_root(name)) {
		names = mail_names(&x->backend->mail, buffer_bytes(&owner), false);
		if (!bytes_equal(buffer_bytes(&owner), buffer_bytes(&x->owner))) {
			special_uses_fini(&x->uses);
			x->uses = (struct special_uses){ 0 };
			mail_special_uses(&names, v, &x->uses);
			buffer_clear(&x->owner);
			buffer_add(&x->owner, buffer_bytes(&owner));
		}
		uses = special_use_of(&x->uses, &names, name);
	}
	buffer_fini(&owner);
	return uses;
}

/* UIDs rise in the order of arrival. So the first message that is too young ends the search, and one whose time of
 * arrival was not recorded is at least as old as the next. A time in the future comes from a wrong clock. */
static void find_expired_messages(struct expiry_batch *x, struct store_view *v, mailbox_id_t mailbox, int64_t before)
{
	const int64_t now = clock_wall_s();
	uint32_t first_undated = 0;
	struct view_messages it;
	struct message m;

	store_view_messages(v, mailbox, 1, &it);
	while (x->count < FOLDER_EXPIRY_MAX_MESSAGES && view_messages_next(&it, &m)) {
		if (m.savedate == 0) {
			first_undated = first_undated != 0 ? first_undated : m.uid;
			continue;
		}
		if (m.savedate < before)
			x->uids[x->count++] = (struct uid_range){ first_undated != 0 ? first_undated : m.uid, m.uid };
		else if (m.savedate <= now)
			break;
		first_undated = 0;
	}
	view_messages_end(&it);
}

static void examine_folder(struct expiry_batch *x, struct store_view *v, struct bytes name, mailbox_id_t id)
{
	const struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(EXPIRING_SINCE) };
	const uint64_t now = (uint64_t)clock_wall_s();
	unsigned uses = owners_use_of(x, v, name) & (SPECIAL_USE_TRASH | SPECIAL_USE_JUNK);
	struct expiry_ages ages = site_expiry_ages(x->backend->cfg);
	uint64_t age_s, noted_uses, since;
	struct bytes note, word;
	const bool has_note = store_view_attribute(v, id, &of, &note, NULL) == STORE_OK;

	if (uses != 0 && !read_domain_ages(x->backend->cfg, buffer_bytes(&x->owner), &ages))
		return;
	uses = expiring_uses(ages, uses);
	age_s = expiry_age_s(ages, uses);
	if ((age_s == 0 && !has_note) || move_gate_has_moved(x->backend, name))
		return;
	if (age_s == 0) {
		x->changes_note = true;
	} else if (!has_note || !words_next(&note, &word) || !bytes_to_u64(word, UINT32_MAX, &noted_uses) ||
	           (uses & ~noted_uses) != 0 || !words_next(&note, &word) || !bytes_to_u64(word, now, &since)) {
		x->changes_note = true;
		(void)snprintf(x->note, sizeof(x->note), "%u %llu", uses, (unsigned long long)now);
	} else {
		const int64_t before = time_trust_cutoff((int64_t)age_s);

		if ((int64_t)since < before)
			find_expired_messages(x, v, id, before);
	}
}

/* Returns whether the folder may have more expired messages. */
static bool change_expiring_folder(struct task *t, const struct expiry_batch *x, mailbox_id_t id)
{
	const struct intent_origin origin = { .via = BYTES_LIT("expiry"), .began_ns = clock_mono_ns() };
	const struct attribute_change note = { .user = BYTES_LIT(ACCOUNT_USER),
		                               .name = BYTES_LIT(EXPIRING_SINCE),
		                               .value = bytes_of(x->note),
		                               .is_set = x->note[0] != '\0' };
	struct intent in = { .op = x->changes_note ? INTENT_ATTRIBUTE : INTENT_EXPUNGE, .origin = &origin };

	if (x->changes_note)
		in.attribute = (struct intent_attribute){ .mailbox = id,
			                                  .is_of_mailbox = true,
			                                  .changes = { .at = &note, .count = 1 } };
	else
		in.expunge = (struct intent_expunge){
			.mailbox = id, .uids = x->uids, .uid_count = x->count, .most = x->count
		};
	return task_commit(t, PARTITION_NONE, in).result == STORE_OK && x->count == FOLDER_EXPIRY_MAX_MESSAGES;
}

/* This also forgets the owner's special uses, which may change while the job waits. */
static void clear_expiry_batch(struct expiry_batch *x)
{
	special_uses_fini(&x->uses);
	buffer_fini(&x->owner);
	*x = (struct expiry_batch){ .backend = x->backend };
}

static bool must_expiry_wait(const struct config *c)
{
	if (!time_is_trusted())
		return true;
	/* With other naming rules than the site's, a user could be assigned to the wrong domain. */
	if (naming_disagrees(c, NULL))
		return true;
	return user_names_have_domains(c) && !registry_suits(REGISTRY_TO_DESTROY);
}

static bool expire_folders(struct task *t)
{
	struct name_walk w = { .stores = t->backend->stores };
	struct expiry_batch x = { .backend = t->backend };

	if (must_expiry_wait(t->backend->cfg)) {
		log_event(LOG_DEBUG, "backend.expiry.waits");
		return true;
	}
	while (task_may_continue(t) && name_walk_next(&w)) {
		if (w.is_new_view)
			clear_expiry_batch(&x);
		examine_folder(&x, w.view, w.name, w.id);
		if (x.count == 0 && !x.changes_note)
			continue;
		name_walk_pause(&w);
		if (change_expiring_folder(t, &x, w.id))
			name_walk_repeat(&w);
	}
	clear_expiry_batch(&x);
	(void)name_walk_end(&w);
	return t->disk_failures == 0;
}

/* A domain's age is at least a day, so the longest pause suits it. The walk also runs while no domain has one, because
 * it removes the notes, which would otherwise deny old mail its full time when an age is set again. */
static uint64_t folder_expiry_pause_ms(const struct backend *b)
{
	const uint64_t age_s = expiry_age_s(site_expiry_ages(b->cfg), SPECIAL_USE_TRASH | SPECIAL_USE_JUNK);

	if (age_s == 0 && user_names_have_domains(b->cfg))
		return FOLDER_EXPIRY_MAX_PAUSE_MS;
	return MIN(age_s * 1000 / 4, FOLDER_EXPIRY_MAX_PAUSE_MS);
}

struct background_job folder_expiry = {
	.name = "folder-expiry",
	.run = expire_folders,
	.retry_ms = FOLDER_EXPIRY_RETRY_MS,
	.interval_ms = folder_expiry_pause_ms,
};
