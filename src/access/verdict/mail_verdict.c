/* mail_verdict.c - applies the rules of the user, the domains and the site to the filter's findings. */
#include "mail_verdict.h"

#include "address.h"
#include "attachment_kinds.h"
#include "domain.h"
#include "ip_address.h"

#define MAX_RECIPIENT_SCOPES 3 /* the domains of the mailbox and of the address, and the site */

/* The rules of one user, one domain or the site. */
struct rule_source {
	struct mail_judge *judge;
	struct registry_txn *txn;
	const json_t *users_lists; /* NULL: OWNER is a scope */
	struct bytes owner;
};

/* What one of them makes of the message. */
struct source_result {
	struct cited_rule refused_kind, blocked, allowed, unvouched;
	struct bytes extension, network;
};

static struct cited_rule cite_rule(const struct rule_source *s, struct bytes value)
{
	return (struct cited_rule){ s->users_lists != NULL, s->owner, arena_copy(s->judge->arena, value) };
}

static struct sender_rule find_sender_rule(const struct rule_source *s, struct bytes entry)
{
	if (s->users_lists != NULL)
		return (struct sender_rule){ .action = sender_lists_find(s->users_lists, entry) };
	return mail_rules_sender(s->txn, s->owner, entry);
}

/* An address is more specific than any domain. */
static size_t rank_of_entry(struct bytes entry)
{
	return bytes_find(entry, '@') < entry.n ? SIZE_MAX : entry.n;
}

/* The site may block a top-level domain, and host a domain below it. */
static bool is_spared_by_block(const struct rule_source *s, struct bytes entry, struct bytes sender)
{
	if (s->users_lists != NULL || !bytes_equal_str(s->owner, SITE_SCOPE))
		return false;
	if (bytes_find(entry, '@') < entry.n)
		return false;
	return address_domain_is_ours(s->txn, s->judge->config, sender_entry_domain(sender));
}

static void find_block(const struct rule_source *s, struct source_result *r)
{
	struct bytes claimed = s->judge->facts->claimed;
	struct sender_entries entries;

	while (claimed.n > 0) {
		const struct bytes sender = bytes_cut(&claimed, '\n');

		sender_entries_begin(&entries, sender);
		while (sender_entries_next(&entries) &&
		       rank_of_entry(entries.entry) > rank_of_entry(r->blocked.value)) {
			if (find_sender_rule(s, entries.entry).action != SENDER_BLOCKED)
				continue;
			if (!is_spared_by_block(s, entries.entry, sender))
				r->blocked = cite_rule(s, entries.entry);
		}
	}
}

/* The one of NETWORKS that vouches for the author, or nothing. */
static struct bytes find_vouching_network(const struct rule_source *s, const json_t *networks)
{
	const struct message_facts *facts = s->judge->facts;

	if (json_array_size(networks) == 0)
		return BYTES_NONE;
	if (mail_rules_is_own_domain(s->txn, s->judge->config, sender_entry_domain(facts->author)))
		return BYTES_NONE;
	for (size_t i = 0; i < json_array_size(networks); i++) {
		const struct bytes text = bytes_of(json_string_value(json_array_get(networks, i)));

		if (ip_network_text_has(text, facts->client))
			return arena_copy(s->judge->arena, text);
	}
	return BYTES_NONE;
}

/* Anybody can forge From, so an entry counts only if SPF, DKIM or its network vouches for the message. */
static void find_permission(const struct rule_source *s, struct source_result *r)
{
	const struct message_facts *facts = s->judge->facts;
	const bool is_verified = facts->verified.n > 0;
	struct sender_entries entries;

	sender_entries_begin(&entries, is_verified ? facts->verified : facts->author);
	while (sender_entries_next(&entries)) {
		const struct sender_rule rule = find_sender_rule(s, entries.entry);

		if (rule.action != SENDER_ALLOWED)
			continue;
		if (!is_verified)
			r->network = find_vouching_network(s, rule.networks);
		if (is_verified || r->network.n > 0) {
			r->allowed = cite_rule(s, entries.entry);
			return;
		}
		if (r->unvouched.value.n == 0)
			r->unvouched = cite_rule(s, entries.entry);
	}
}

static void find_refused_kind(const struct rule_source *s, struct source_result *r)
{
	const struct bytes extensions = s->judge->facts->extensions;
	const json_t *kinds = extensions.n > 0 ? mail_rules_kinds(s->txn, s->owner) : NULL;

	for (size_t i = 0; i < json_array_size(kinds); i++) {
		const struct bytes kind = bytes_of(json_string_value(json_array_get(kinds, i)));

		r->extension = attachment_kind_find(kind, extensions);
		if (r->extension.n > 0) {
			r->refused_kind = cite_rule(s, kind);
			return;
		}
	}
}

static void free_scope_results(void *scopes)
{
	map_fini(scopes);
}

/* NAME is SITE_SCOPE, or any spelling of a domain. */
static const struct source_result *result_of_scope(struct mail_judge *judge, struct registry_txn *t, struct bytes name)
{
	struct rule_source source = { .judge = judge, .txn = t, .owner = BYTES_LIT(SITE_SCOPE) };
	struct buffer domain = { 0 };
	struct source_result *r;

	if (judge->scopes == NULL) {
		judge->scopes = arena_zalloc(judge->arena, sizeof(*judge->scopes));
		arena_on_free(judge->arena, free_scope_results, judge->scopes);
	}
	r = map_get(judge->scopes, name);
	if (r != NULL)
		return r;
	r = arena_zalloc(judge->arena, sizeof(*r));
	(void)map_put(judge->scopes, name, r);
	if (!bytes_equal_str(name, SITE_SCOPE)) {
		if (!domain_normalize(name, &domain, NULL))
			return r;
		source.owner = arena_adopt(judge->arena, &domain);
	}
	find_refused_kind(&source, r);
	find_block(&source, r);
	find_permission(&source, r);
	return r;
}

static struct source_result result_of_user(struct mail_judge *judge, struct registry_txn *t, struct bytes user)
{
	const struct rule_source source = { judge, t, user.n > 0 ? sender_lists_of(t, user) : NULL, user };
	struct source_result r = { 0 };

	if (source.users_lists != NULL) {
		find_block(&source, &r);
		find_permission(&source, &r);
	}
	return r;
}

/* Empty: it has none. */
static struct bytes domain_of_recipient(const struct config *config, const struct mail_recipient *recipient)
{
	const size_t end = bytes_find(recipient->folder, '!');

	if (end < recipient->folder.n)
		return bytes_sub(recipient->folder, 0, end);
	if (recipient->user.n == 0 && recipient->folder.n == 0)
		return BYTES_NONE;
	return domain_of_user(config, recipient->user);
}

/* Stores the results from the narrowest to the widest, and returns their number. */
static size_t collect_source_results(struct mail_judge *judge, struct registry_txn *t,
                                     const struct mail_recipient *recipient, struct source_result *results_r)
{
	const struct bytes scopes[MAX_RECIPIENT_SCOPES] = { domain_of_recipient(judge->config, recipient),
		                                            address_split(recipient->address).domain,
		                                            BYTES_LIT(SITE_SCOPE) };
	size_t count = 0;

	results_r[count++] = result_of_user(judge, t, recipient->user);
	for (size_t i = 0; i < MAX_RECIPIENT_SCOPES; i++) {
		if (scopes[i].n > 0)
			results_r[count++] = *result_of_scope(judge, t, scopes[i]);
	}
	return count;
}

/* The narrowest list that names the sender decides. Within a list the most specific entry does, and a block wins a tie.
 * The reason is WHY_NONE if no list decides. */
static struct mail_verdict decide_by_senders(const struct source_result *results, size_t count)
{
	struct mail_verdict v = { 0 };

	for (const struct source_result *r = results; r < results + count; r++) {
		if (rank_of_entry(r->allowed.value) > rank_of_entry(r->blocked.value))
			return (struct mail_verdict){ .outcome = MAIL_ACCEPTED,
				                      .reason = r->network.n > 0 ? WHY_ADMITTED : WHY_ALLOWED,
				                      .rule = r->allowed,
				                      .detail = r->network };
		if (v.unvouched.value.n == 0 && rank_of_entry(r->unvouched.value) > rank_of_entry(r->blocked.value))
			v.unvouched = r->unvouched;
		if (r->blocked.value.n > 0) {
			v.outcome = MAIL_JUNK;
			v.reason = WHY_BLOCKED;
			v.rule = r->blocked;
			break;
		}
	}
	return v;
}

struct mail_verdict mail_verdict_decide(struct mail_judge *judge, struct registry_txn *t,
                                        const struct mail_recipient *recipient)
{
	const struct message_facts *facts = judge->facts;
	struct source_result results[1 + MAX_RECIPIENT_SCOPES];
	struct mail_verdict v;
	size_t count;

	if (facts->virus.n > 0)
		return (struct mail_verdict){ .outcome = MAIL_REFUSED, .reason = WHY_VIRUS, .detail = facts->virus };
	count = collect_source_results(judge, t, recipient, results);
	for (const struct source_result *r = results; r < results + count; r++) {
		if (r->refused_kind.value.n > 0)
			return (struct mail_verdict){ .outcome = MAIL_REFUSED,
				                      .reason = WHY_ATTACHMENT,
				                      .rule = r->refused_kind,
				                      .detail = r->extension };
	}
	v = decide_by_senders(results, count);
	if (v.reason == WHY_ALLOWED || v.reason == WHY_ADMITTED)
		return v;
	if (facts->is_clear_spam)
		return (struct mail_verdict){ .outcome = MAIL_REFUSED, .reason = WHY_SCORE, .unvouched = v.unvouched };
	if (v.reason == WHY_NONE && facts->finding != WHY_NONE) {
		v.outcome = MAIL_JUNK;
		v.reason = facts->finding;
	}
	return v;
}

void mail_verdict_keep(struct mail_verdict *v)
{
	if (v->outcome == MAIL_REFUSED) {
		v->outcome = MAIL_JUNK;
		v->is_too_late = true;
	}
}

/* The filter forwards mail that only fails a DMARC policy if it may be a list's post (rspamd-forwarding.lua). */
void mail_verdict_for_forwarding(struct mail_verdict *v, bool has_mailbox)
{
	if (v->outcome != MAIL_JUNK || v->reason == WHY_POLICY)
		return;
	v->is_unforwarded = true;
	if (!has_mailbox)
		v->outcome = MAIL_REFUSED;
}
