/* site_proof.c - compares, for each old address, where Postfix has put its mail with where Roost puts the next
 * message. Each address is also tried with a detail. */
#include <stdlib.h>
#include <string.h>

#include "address.h"
#include "entry_address.h"
#include "next_message.h"
#include "old_addresses.h"
#include "postfix_settings.h"

#define TRIED_DETAIL "detail"
#define MAX_SHOWN_COPIES 6 /* of one side; of more, only those are shown that the other side lacks */

struct comparison {
	struct next_message roost;
	const struct old_address *old;
	const char *extension;              /* that was added to OLD; may be empty */
	const struct comparison *plain;     /* the same without it; NULL if it is empty */
	struct postfix_expansion expansion; /* of the address */
	struct postfix_expansion at_host;   /* of its name at the old host, if OLD is of a name */
	bool differs;
};

/* Postfix's side. */

/* The addresses under which END may have had a mailbox, in their order. Returns their number. */
static size_t mailbox_candidates(struct site_import *run, const char *end, struct entry_address *list_r[static 2])
{
	const struct bytes text = bytes_of(end), user = postfix_user(run, text);
	const struct bytes local = bytes_sub(text, 0, bytes_rfind(text, '@')), suffix = bytes_from(text, local.n);
	const struct local_domain *host = postfix_local_domain(run, bytes_from(suffix, 1));
	size_t count = 0;

	/* The local delivery agent does not try the complete name, and no name contains '+'. */
	if (host == NULL && bytes_find(local, '+') == local.n)
		list_r[count++] = entry_address_of(run, end);
	if (host == NULL || host->is_clusters)
		list_r[count++] = entry_address_of(run, arena_printf(run->arena, "%.*s%.*s", BYTES_FMT(user),
		                                                     BYTES_FMT(suffix)));
	if (host != NULL)
		list_r[count++] = entry_address_of(run, arena_str(run->arena, user));
	return count;
}

static void make_ends_known(struct site_import *run, const struct postfix_expansion *e)
{
	struct entry_address *candidates[2];

	for (size_t i = 0; i < e->ends.count; i++) {
		if (!virtual_is_command_or_file(e->ends.at[i]))
			(void)mailbox_candidates(run, e->ends.at[i], candidates);
	}
}

/* Without a list, the old users are those of Roost. A list may lack the system accounts. NULL: A had no mailbox. */
static const char *old_mailbox_name(const struct entry_address *a, bool is_at_host)
{
	const struct site_user *user = entry_address_user(a);

	if (entry_address_is_old_user(a))
		return user != NULL ? user->name : a->key;
	if (user != NULL && (is_at_host || a->run->old_users->n == 0))
		return user->name;
	return NULL;
}

/* Postfix has passed a message's detail on to other sites, which is no other recipient. */
static struct bytes without_extension(struct site_import *run, const char *end, const char *extension)
{
	const struct bytes text = bytes_of(end), local = bytes_sub(text, 0, bytes_rfind(text, '@'));

	if (!bytes_ends(local, bytes_of(extension)))
		return text;
	return bytes_of(arena_printf(run->arena, "%.*s%s", (int)(local.n - strlen(extension)), end, end + local.n));
}

/* False: END had no mailbox, so its sender got a bounce. */
static bool add_old_end(struct site_import *run, const char *end, const char *extension, struct mail_fate *fate)
{
	const struct bytes domain = address_split(bytes_of(end)).domain;
	const bool is_at_host = postfix_local_domain(run, domain) != NULL;
	struct entry_address *candidates[2];
	const size_t count = mailbox_candidates(run, end, candidates);

	if (!is_at_host && !candidates[0]->is_in_site && map_get(run->site_domains, domain) == NULL) {
		virtual_words_add(&fate->outside, run->arena, without_extension(run, end, extension));
		return true;
	}
	for (size_t i = 0; i < count; i++) {
		const char *name = old_mailbox_name(candidates[i], is_at_host);

		if (name != NULL) {
			virtual_words_add(&fate->mailboxes, run->arena, bytes_of(name));
			return true;
		}
	}
	return false;
}

static struct mail_fate old_fate(const struct comparison *c, const struct postfix_expansion *e)
{
	struct site_import *run = c->roost.run;
	struct mail_fate fate = { .is_deferred = e->loops };
	bool has_bounced = false;

	for (size_t i = 0; i < e->ends.count; i++) {
		const char *end = e->ends.at[i];

		if (strcmp(end, ALIAS_DISCARD) == 0)
			fate.is_discarded = true;
		else if (virtual_is_command_or_file(end))
			virtual_words_add(&fate.outside, run->arena, bytes_of(end));
		else if (!add_old_end(run, end, c->extension, &fate))
			has_bounced = true;
	}
	if (has_bounced)
		fate.is_discarded = false;
	return fate;
}

/* Comparing. */

static int compare_copy_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void sort_copy_names(struct virtual_words *names)
{
	if (names->count > 1)
		qsort(names->at, names->count, sizeof(*names->at), compare_copy_names);
}

/* One text for each recipient, sorted. A fate without any has a text too. */
static struct virtual_words describe_fate(struct arena *a, const struct mail_fate *fate)
{
	struct virtual_words all = { 0 }, texts = { 0 };

	for (size_t i = 0; i < fate->mailboxes.count; i++)
		virtual_words_add(&all, a, bytes_of(fate->mailboxes.at[i]));
	for (size_t i = 0; i < fate->outside.count; i++)
		virtual_words_add(&all, a, bytes_of(fate->outside.at[i]));
	sort_copy_names(&all);
	for (size_t i = 0, n; i < all.count; i += n) {
		for (n = 1; i + n < all.count && strcmp(all.at[i], all.at[i + n]) == 0;)
			n++;
		virtual_words_add(&texts, a,
		                  bytes_of(n == 1 ? all.at[i] : arena_printf(a, "%s (%zu copies)", all.at[i], n)));
	}
	if (fate->is_deferred)
		virtual_words_add(&texts, a, BYTES_LIT("deferred"));
	else if (texts.count == 0)
		virtual_words_add(&texts, a, bytes_of(fate->is_discarded ? "discarded" : "refused"));
	sort_copy_names(&texts);
	return texts;
}

static bool has_copy_name(const struct virtual_words *sorted, const char *name)
{
	return bsearch(&name, sorted->at, sorted->count, sizeof(*sorted->at), compare_copy_names) != NULL;
}

static bool lacks_copy_of(const struct virtual_words *own, const struct virtual_words *other)
{
	for (size_t i = 0; i < other->count; i++) {
		if (!has_copy_name(own, other->at[i]))
			return true;
	}
	return false;
}

static const char *show_copies(struct arena *a, const struct virtual_words *own, const struct virtual_words *other)
{
	struct buffer text = { 0 };
	size_t shown = 0;

	for (size_t i = 0; i < own->count && shown < MAX_SHOWN_COPIES; i++) {
		if (own->count <= MAX_SHOWN_COPIES || !has_copy_name(other, own->at[i]))
			buffer_addf(&text, "%s%s", shown++ > 0 ? ", " : "", own->at[i]);
	}
	if (shown == 0)
		buffer_addf(&text, "%zu recipients", own->count);
	else if (shown < own->count)
		buffer_addf(&text, " and %zu others", own->count - shown);
	return arena_adopt_str(a, &text);
}

static bool is_refusal(const struct mail_fate *fate)
{
	return fate->mailboxes.count + fate->outside.count == 0 && !fate->is_discarded && !fate->is_deferred;
}

/* Postfix splits at the first delimiter, so a name that contains one could not be used with a detail. */
static bool is_detail_after_delimiter(const struct comparison *c)
{
	const struct bytes name = bytes_of(c->old->text);

	return c->plain != NULL && postfix_user(c->roost.run, name).n < bytes_rfind(name, '@');
}

static void compare_fates(struct comparison *c)
{
	struct mail_fate old = old_fate(c, &c->expansion);
	struct virtual_words before, after;
	struct arena scratch = { 0 };

	if (is_refusal(&old) && is_detail_after_delimiter(c))
		return;
	/* The entry for a name may have served only the old host's own domains. Roost has the site's instead. */
	if (is_refusal(&old) && !is_refusal(&c->roost.fate))
		old = old_fate(c, &c->at_host);
	before = describe_fate(&scratch, &old);
	after = describe_fate(&scratch, &c->roost.fate);
	c->differs = lacks_copy_of(&before, &after) || lacks_copy_of(&after, &before);
	if (c->differs && (c->plain == NULL || !c->plain->differs))
		site_decide(c->roost.run, SITE_DIFFERS, c->old->place, c->roost.address, "in Postfix: %s; in Roost: %s",
		            show_copies(&scratch, &before, &after), show_copies(&scratch, &after, &before));
	arena_fini(&scratch);
}

static struct comparison *new_comparison(const struct postfix_table *table, const struct old_address *old,
                                         const char *extension, const struct comparison *plain)
{
	struct site_import *run = table->run;
	const char *at = strrchr(old->text, '@');
	const char *local = arena_printf(run->arena, "%.*s%s", (int)(at - old->text), old->text, extension);
	struct comparison *c = arena_alloc(run->arena, sizeof(*c));

	*c = (struct comparison){ .roost = { .run = run, .address = arena_printf(run->arena, "%s%s", local, at) },
		                  .old = old,
		                  .extension = extension,
		                  .plain = plain };
	c->expansion = postfix_table_expand(table, c->roost.address);
	if (old->is_of_name)
		c->at_host = postfix_table_expand(table, arena_printf(run->arena, "%s@localhost", local));
	make_ends_known(run, &c->expansion);
	make_ends_known(run, &c->at_host);
	return c;
}

/* A delimiter that Roost lacks is reported once, and not for each address. */
static void add_comparisons(const struct postfix_table *table, const struct old_address *old, struct site_list *to)
{
	struct site_import *run = table->run;
	struct comparison *plain = new_comparison(table, old, "", NULL);

	site_list_add(run, to, plain);
	for (const char *c = run->postfix->delimiters; *c != '\0'; c++) {
		if (strchr(config_string(run->config, "recipient_delimiter"), *c) != NULL)
			site_list_add(run, to,
			              new_comparison(table, old, arena_printf(run->arena, "%c" TRIED_DETAIL, *c),
			                             plain));
	}
}

/* Outside domains. */

static bool may_be_old_host(const struct site_import *run, struct bytes domain)
{
	if (bytes_find(domain, '.') == domain.n)
		return true;
	while (domain.n > 0) {
		(void)bytes_cut(&domain, '.');
		if (map_get(run->site_domains, domain) != NULL)
			return true;
	}
	return false;
}

static void find_outside_domains(struct site_import *run, const struct site_list *comparisons)
{
	struct map *seen = site_map_new(run);

	for (size_t i = 0; i < comparisons->count; i++) {
		const struct comparison *c = comparisons->at[i];

		for (size_t k = 0; k < c->roost.fate.outside.count; k++) {
			const struct bytes domain = address_split(bytes_of(c->roost.fate.outside.at[k])).domain;

			if (map_put(seen, domain, run) != NULL)
				continue;
			virtual_words_add(&run->outside_domains, run->arena, domain);
			if (run->postfix->path == NULL && may_be_old_host(run, domain))
				site_decide(
					run, SITE_CHECK, c->old->place, arena_str(run->arena, domain),
					"mail is forwarded there; if it is the old host, add --postconf or --local-domain");
		}
	}
	sort_copy_names(&run->outside_domains);
}

static int compare_old_addresses(const void *a, const void *b)
{
	return strcmp((*(const struct old_address *const *)a)->text, (*(const struct old_address *const *)b)->text);
}

bool site_prove_addresses(const struct postfix_table *table, struct fault *why)
{
	struct site_import *run = table->run;
	struct site_list addresses = { 0 }, comparisons = { 0 }, messages = { 0 };

	if (!old_addresses_list(table, &addresses, why))
		return false;
	if (addresses.count > 1)
		qsort(addresses.at, addresses.count, sizeof(*addresses.at), compare_old_addresses);
	for (size_t i = 0; i < addresses.count; i++)
		add_comparisons(table, addresses.at[i], &comparisons);
	for (size_t i = 0; i < comparisons.count; i++)
		site_list_add(run, &messages, &((struct comparison *)comparisons.at[i])->roost);
	if (!entry_addresses_look_up(run, why) || !next_messages_predict(run, &messages, why))
		return false;
	for (size_t i = 0; i < comparisons.count; i++)
		compare_fates(comparisons.at[i]);
	find_outside_domains(run, &comparisons);
	run->compared_count = addresses.count;
	return true;
}
