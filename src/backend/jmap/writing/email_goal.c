/* email_goal.c - reads keywords and mailboxIds, as whole values or as patches (RFC 8621 sections 4.1.1 and 4.6).
 *
 * The RFC allows no value but true in these sets. Clients also write false for a name that is not a member. */
#include "email_goal.h"

#include "jmap_blob.h"
#include "jmap_patch.h"
#include "keywords.h"
#include "words.h"

#define EMAIL_MAX_KEYWORD_LENGTH 255

struct set_property {
	const char *name;
	/* The stored spelling of KEY. p is NULL after a refusal. */
	struct bytes (*spell)(struct call *c, struct bytes key);
	size_t max;
	const char *too_many;
};

static struct bytes spell_keyword(struct call *c, struct bytes key)
{
	uint8_t *lower;

	if (key.n > EMAIL_MAX_KEYWORD_LENGTH || !keyword_is_valid(key)) {
		(void)jmap_refuse_property(
			c, "keywords",
			"a keyword has 1 to %d printable ASCII characters, and no space or ( ) { ] %% * \" \\",
			EMAIL_MAX_KEYWORD_LENGTH);
		return BYTES_NONE;
	}
	lower = arena_alloc(&c->task.arena, key.n);
	bytes_lower(lower, key);
	return bytes_make(lower, key.n);
}

static struct bytes spell_mailbox_id(struct call *c, struct bytes key)
{
	const struct bytes id = jmap_resolve_id(c, key);

	if (jmap_is_id(id))
		return id;
	(void)jmap_refuse_property(c, "mailboxIds", "a key of mailboxIds is neither an id nor a known creation id");
	return BYTES_NONE;
}

static const struct set_property keywords_property = { "keywords", spell_keyword, EMAIL_MAX_KEYWORDS,
	                                               "tooManyKeywords" };
static const struct set_property mailboxes_property = { "mailboxIds", spell_mailbox_id, JMAP_MAX_MAILBOXES_PER_EMAIL,
	                                                "tooManyMailboxes" };

static bool name_member(struct call *c, const struct set_property *p, struct wanted_set *s, struct bytes key,
                        bool is_member)
{
	const json_t *before;

	key = p->spell(c, key);
	if (key.p == NULL)
		return false;
	before = json_object_getn(s->named, (const char *)key.p, key.n);
	if (before != NULL && json_is_true(before) != is_member)
		return jmap_refuse(c, "invalidPatch", "the patch both adds and removes \"%.*s\"", BYTES_FMT(key));
	json_object_setn_new(s->named, (const char *)key.p, key.n, json_boolean(is_member));
	return true;
}

static bool read_whole_set(struct call *c, const struct set_property *p, struct wanted_set *s, json_t *given)
{
	const char *key;
	json_t *value;

	s->is_exact = true;
	if (!jmap_is_null(given) && !json_is_object(given))
		return jmap_refuse_property(c, p->name, "%s must be an object", p->name);
	if (json_object_size(given) > p->max)
		return jmap_refuse(c, p->too_many, "%s may have at most %zu members", p->name, p->max);
	json_object_foreach (given, key, value) {
		if (!json_is_boolean(value) && !json_is_null(value))
			return jmap_refuse_property(c, p->name, "each value in %s must be true", p->name);
		if (json_is_true(value) && !name_member(c, p, s, bytes_of(key), true))
			return false;
	}
	return true;
}

static bool has_any_mailbox(struct call *c, const struct wanted_set *s)
{
	return !s->is_exact || json_object_size(s->named) > 0 ||
	       jmap_refuse_property(c, "mailboxIds", "an email must be in at least one mailbox");
}

struct email_goal email_goal_new(struct call *c)
{
	return (struct email_goal){ .keywords.named = call_keep(c, json_object()),
		                    .mailboxes.named = call_keep(c, json_object()) };
}

bool email_goal_read(struct call *c, json_t *given, struct email_goal *goal)
{
	const bool has_keywords = read_whole_set(c, &keywords_property, &goal->keywords,
	                                         json_object_get(given, "keywords"));

	return read_whole_set(c, &mailboxes_property, &goal->mailboxes, json_object_get(given, "mailboxIds")) &&
	       has_any_mailbox(c, &goal->mailboxes) && has_keywords;
}

/* PATH is what follows the property's name and its slash. */
static bool read_member_patch(struct call *c, const struct set_property *p, struct wanted_set *s, struct bytes path,
                              json_t *value)
{
	struct buffer key = { 0 };
	bool ok;

	if (jmap_patch_next(&path, &key))
		ok = jmap_refuse(c, "invalidPatch", "a path leads into a member of %s", p->name);
	else if (!json_is_boolean(value) && !json_is_null(value))
		ok = jmap_refuse_property(c, p->name, "a member of %s is added with true, and removed with null",
		                          p->name);
	else
		ok = name_member(c, p, s, buffer_bytes(&key), json_is_true(value));
	buffer_fini(&key);
	return ok;
}

static bool read_patch_path(struct call *c, const char *path, json_t *value, struct email_goal *goal, json_t *rest)
{
	const struct bytes all = bytes_of(path), name = bytes_sub(all, 0, bytes_find(all, '/'));
	const bool is_keywords = bytes_equal_str(name, keywords_property.name);
	const struct set_property *p = is_keywords ? &keywords_property : &mailboxes_property;
	struct wanted_set *s = is_keywords ? &goal->keywords : &goal->mailboxes;

	if (!bytes_equal_str(name, p->name))
		return json_object_set(rest, path, value) == 0;
	if (name.n == all.n)
		return read_whole_set(c, p, s, value);
	return read_member_patch(c, p, s, bytes_from(all, name.n + 1), value);
}

bool email_goal_read_patch(struct call *c, json_t *patch, struct email_goal *goal, json_t *rest)
{
	struct bytes bad = BYTES_LIT("");
	const char *path, *problem = jmap_patch_check(patch, &bad);
	json_t *value;

	if (problem != NULL)
		return jmap_refuse(c, "invalidPatch", "\"%.*s\" %s", BYTES_FMT(bytes_sub(bad, 0, 200)), problem);
	json_object_foreach (patch, path, value) {
		if (!read_patch_path(c, path, value, goal, rest))
			return false;
	}
	return has_any_mailbox(c, &goal->mailboxes);
}

bool email_check_work(struct call *c, uint64_t work)
{
	return work <= JMAP_MAX_READ_BYTES ||
	       jmap_refuse(c, "rateLimit", "one call may read and compose %u bytes; send this email again",
	                   JMAP_MAX_READ_BYTES);
}

bool wanted_set_has(const struct wanted_set *s, const char *name, bool is_member)
{
	const json_t *value = json_object_get(s->named, name);

	return value != NULL ? json_is_true(value) : is_member && !s->is_exact;
}

json_t *wanted_set_apply(const struct wanted_set *s, json_t *members)
{
	const char *name;
	json_t *value;

	if (s->is_exact)
		json_object_clear(members);
	json_object_foreach (s->named, name, value) {
		if (json_is_true(value))
			json_object_set(members, name, value);
		else
			json_object_del(members, name);
	}
	return members;
}

json_t *email_keywords_in(const struct ledger *l, uint32_t set)
{
	struct bytes rest = ledger_keywords(l, set), keyword;
	json_t *keywords = json_object();

	while (words_next(&rest, &keyword))
		json_object_setn_new(keywords, (const char *)keyword.p, keyword.n, json_true());
	return keywords;
}

json_t *email_current_keywords(const struct ledger *l, uint32_t email)
{
	return email_keywords_in(l, ledger_email(l, email)->keywords);
}

json_t *email_current_mailboxes(const struct ledger *l, uint32_t email)
{
	json_t *ids = json_object();

	for (uint32_t i = ledger_email(l, email)->copies; i != 0; i = ledger_copy(l, i)->next)
		json_object_set_new(ids, l->folders[ledger_copy(l, i)->folder].id, json_true());
	return ids;
}
