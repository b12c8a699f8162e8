/* site_targets.c - decides whether a target is a user, an alias, a domain or an outside address. */
#include "site_targets.h"

#include <string.h>

#include "address_forms.h"
#include "alias_edit.h"
#include "postfix_settings.h"
#include "sieve.h"

static void report_target(const struct entry_address *owner, enum site_outcome outcome, const char *word,
                          const char *text)
{
	site_report(owner->run, outcome, owner->entry->origin.place, owner->key, "the target %s %s", word, text);
}

const char *site_target_at_roost(struct site_import *run, const char *word)
{
	const char *at = strrchr(word, '@');
	struct local_domain *host;

	if (at == word || (at == NULL && !run->postfix->has_origin))
		return word;
	host = postfix_local_domain(run, bytes_of(at != NULL ? at + 1 : run->postfix->origin));
	if (host != NULL)
		host->is_used = true;
	if (host == NULL || host->is_clusters)
		return at != NULL ? word : arena_printf(run->arena, "%s@%s", word, run->postfix->origin);
	return at != NULL ? arena_str(run->arena, bytes_make(word, (size_t)(at - word))) : word;
}

/* Returns the target as an address, as "@DOMAIN" for a catch-all, or as ALIAS_DISCARD. NULL: it is left out. */
static const char *prepare_target(struct entry_address *owner, const char *word)
{
	struct site_import *run = owner->run;
	const char *at = strchr(owner->key, '@');
	struct fault problem;

	if (strcmp(word, ALIAS_DISCARD) == 0)
		return word;
	if (virtual_is_command_or_file(word)) {
		report_target(owner, SITE_FAILED, word, "is a command or a file, but Roost delivers only to addresses");
		return NULL;
	}
	word += word[0] == '\\';
	if (word[0] == '@' && owner->key[0] != '@')
		word = arena_printf(run->arena, "%.*s%s",
		                    (int)(at != NULL ? (size_t)(at - owner->key) : strlen(owner->key)), owner->key,
		                    word);
	if (word[0] == '@' ? alias_check_name(bytes_of(word), &problem)
	                   : alias_check_forward(bytes_of(strchr(word, '@') != NULL
	                                                          ? word
	                                                          : arena_printf(run->arena, "%s@localhost", word)),
	                                         &problem))
		return site_target_at_roost(run, word);
	report_target(owner, SITE_FAILED, word, arena_printf(run->arena, "is invalid: %s", problem.what));
	return NULL;
}

/* The forms that WORD would have with the usual second delimiter. */
static struct subaddress_forms possible_target_forms(struct site_import *run, const char *word)
{
	return subaddress_forms(bytes_of(word), BYTES_LIT("+-"), run->arena);
}

/* Append the struct entry_address of each form that the target WORD has or could have. */
static void find_possible_addresses(struct site_import *run, const char *word, struct site_list *to)
{
	const struct subaddress_forms all[] = { address_forms(run->config, bytes_of(word), run->arena),
		                                possible_target_forms(run, word) };

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		for (size_t k = 0; k < all[i].count; k++)
			site_list_add(run, to, entry_address_of(run, arena_str(run->arena, all[i].at[k])));
	}
}

void site_targets_prepare(struct entry_address *owner)
{
	struct site_entry *e = owner->entry;
	const struct virtual_words words = e->targets;

	e->targets = (struct virtual_words){ 0 };
	if (words.count == 0)
		site_report(owner->run, SITE_FAILED, e->origin.place, owner->key, "it has no target");
	for (size_t i = 0; i < words.count; i++) {
		const char *word = words.at[i];

		if (virtual_is_vacation_target(owner->key, word)) {
			if (!e->origin.source->is_sql)
				report_target(owner, SITE_NOTE, word,
				              "sends an out-of-office reply; use --sql or `roost user vacation`");
		} else if ((word = prepare_target(owner, word)) == NULL) {
			e->has_lost_target = true;
		} else {
			virtual_words_add(&e->targets, owner->run->arena, bytes_of(word));
			find_possible_addresses(owner->run, word, &(struct site_list){ 0 });
			e->has_itself |= entry_address_of(owner->run, word) == owner && word[0] != '@';
		}
	}
}

/* The address that A stands for in the target of its alias domain. NULL: its domain is no alias domain. */
static struct entry_address *in_real_domain(struct entry_address *a)
{
	struct site_import *run = a->run;
	const struct entry_address *domain = map_get(run->addresses, bytes_of(a->domain - (a->domain[0] != '\0')));
	const char *real = a->real_domain;

	if (domain != NULL && domain->entry != NULL && domain->entry->targets.count == 1 &&
	    domain->entry->targets.at[0][0] == '@')
		real = domain->entry->targets.at[0] + 1;
	if (real[0] == '\0' || a->key[0] == '@')
		return NULL;
	return entry_address_of(run, arena_printf(run->arena, "%.*s%s", (int)(a->domain - a->key), a->key, real));
}

void site_targets_follow_domains(struct entry_address *owner)
{
	struct site_list forms = { 0 };

	for (size_t i = 0; i < owner->entry->targets.count; i++)
		find_possible_addresses(owner->run, owner->entry->targets.at[i], &forms);
	for (size_t i = 0; i < forms.count; i++)
		(void)in_real_domain(forms.at[i]);
}

static bool is_local_target(const struct entry_address *owner, const struct entry_address *a)
{
	return a->is_in_site || strcmp(a->domain, owner->domain) == 0 || (a->entry != NULL && a->may_be_alias);
}

/* The alias that gets the mail for A after this run. It may be the one without a domain. */
static bool find_site_alias(struct entry_address *a, struct site_target *target)
{
	const struct entry_address *bare = map_get(a->run->addresses, address_split(bytes_of(a->key)).local);
	const struct entry_address *present = map_get(a->run->addresses, bytes_of(a->alias));
	const bool has_present = a->alias[0] != '\0' && (present == NULL || !present->is_removed);

	if (a->import != NULL)
		target->after = a->import;
	else if (!has_present && bare != NULL)
		target->after = bare->import;
	if (target->after == NULL && !has_present)
		return false;
	target->to = (struct address_target){ TARGET_ALIAS,
		                              target->after != NULL ? target->after->item->name : a->alias, "" };
	return true;
}

static bool find_local_target(struct entry_address *a, struct site_target *target, struct map *without_mailbox)
{
	const struct site_user *user = entry_address_user(a);

	if (a->user.id == NULL && find_site_alias(a, target))
		return true;
	if (user == NULL)
		return false;
	target->to = (struct address_target){ TARGET_ACCOUNT, user->id, "" };
	if (user->server[0] == '\0')
		(void)map_put(without_mailbox, bytes_of(user->name), a);
	return true;
}

/* Returns the first of FORMS that is a user or an alias. Empty: there is none. */
static struct bytes find_target_form(struct site_import *run, const struct subaddress_forms *forms,
                                     struct site_target *target, struct map *without_mailbox)
{
	for (size_t i = 0; i < forms->count; i++) {
		struct entry_address *a = entry_address_of(run, arena_str(run->arena, forms->at[i]));
		struct entry_address *real = in_real_domain(a);

		if (find_local_target(a, target, without_mailbox))
			return forms->at[i];
		if (real != NULL && find_local_target(real, target, without_mailbox))
			return forms->at[i];
	}
	return BYTES_NONE;
}

static const char *advice_for_unknown_target(const struct entry_address *owner, const char *word)
{
	const struct subaddress_forms forms = possible_target_forms(owner->run, word);
	struct site_target ignored = { 0 };

	if (find_target_form(owner->run, &forms, &ignored, site_map_new(owner->run)).n > 0)
		return "is no user or alias; if \"-\" begins its detail, add that to recipient_delimiter";
	if (strchr(owner->entry->name, '@') == NULL && strchr(owner->entry->name, '.') != NULL)
		return "is no user or alias; if this line declares a domain, list that in --domains";
	return "is no user or alias; " SITE_USER_HINT;
}

static void translate_local_target(struct entry_address *owner, struct site_target *target, struct map *without_mailbox)
{
	struct site_import *run = owner->run;
	const struct subaddress_forms forms = address_forms(run->config, bytes_of(target->word), run->arena);
	const struct bytes form = find_target_form(run, &forms, target, without_mailbox);

	if (form.n == 0)
		report_target(owner, SITE_FAILED, target->word, advice_for_unknown_target(owner, target->word));
	else if (address_split(form).detail.n > 0)
		site_decide(
			run, SITE_DIFFERS, owner->entry->origin.place, owner->key,
			"the target %s loses its detail, so the mail is not filed by it; a Sieve rule for this address can file it",
			target->word);
}

static void translate_target(struct entry_address *owner, struct site_target *target, struct map *without_mailbox)
{
	struct entry_address *a = entry_address_of(owner->run, target->word);

	if (strcmp(target->word, ALIAS_DISCARD) == 0) {
		target->to = (struct address_target){ TARGET_DISCARD, ALIAS_DISCARD, "" };
	} else if (a->key[0] == '@' && a->is_in_site) {
		target->to = (struct address_target){ TARGET_DOMAIN, a->domain, "" };
		target->after = a->import;
	} else if (a->key[0] == '@') {
		report_target(owner, SITE_FAILED, target->word, "is not one of the cluster's domains");
	} else if (!is_local_target(owner, a)) {
		target->to = (struct address_target){ TARGET_FORWARD, target->word, "" };
	} else {
		translate_local_target(owner, target, without_mailbox);
	}
}

void site_targets_of_alias(struct entry_address *owner, struct map *without_mailbox)
{
	struct site_alias *alias = owner->import;

	alias->count = owner->entry->targets.count;
	alias->targets = arena_array(owner->run->arena, alias->count, sizeof(*alias->targets));
	for (size_t i = 0; i < alias->count; i++) {
		alias->targets[i].word = owner->entry->targets.at[i];
		translate_target(owner, &alias->targets[i], without_mailbox);
	}
}

static bool is_own_target(const struct entry_address *owner, struct entry_address *a, const struct site_user *user)
{
	const struct entry_address *real = a->user.id == NULL && a->import == NULL ? in_real_domain(a) : NULL;
	const struct site_user *found = entry_address_user(real != NULL ? real : a);

	return is_local_target(owner, a) && found != NULL && strcmp(found->id, user->id) == 0;
}

static bool is_forwarded_to(const struct forwarding *f, const char *address)
{
	for (size_t i = 0; i < f->count; i++) {
		if (bytes_equal_nocase_str(bytes_of(address), f->addresses[i]))
			return true;
	}
	return false;
}

/* The user keeps a copy if a target is left out, so that no mail is lost. */
bool site_targets_of_user(struct entry_address *owner, const struct site_user *user, struct forwarding *f_r)
{
	const struct site_entry *e = owner->entry;
	bool has_itself = false, has_lost_target = e->has_lost_target;

	*f_r = (struct forwarding){ 0 };
	for (size_t i = 0; i < e->targets.count; i++) {
		struct entry_address *a = entry_address_of(owner->run, e->targets.at[i]);
		const char *domain = a->domain[0] != '\0' ? a->domain : owner->domain, *word = e->targets.at[i];

		if (strcmp(word, ALIAS_DISCARD) == 0) {
			if (e->targets.count == 1)
				report_target(
					owner, SITE_FAILED, word,
					"is only for aliases, so this user keeps the mail; a Sieve script can discard it");
			continue;
		}
		if (strchr(word, '@') == NULL)
			word = arena_printf(owner->run->arena, "%s@%s", word, domain);
		if (is_own_target(owner, a, user)) {
			has_itself = true;
		} else if (is_forwarded_to(f_r, word)) {
			continue;
		} else if (f_r->count < MAX_FORWARD_ADDRESSES && sieve_is_address(bytes_of(word))) {
			f_r->addresses[f_r->count++] = word;
		} else {
			report_target(
				owner, SITE_FAILED, e->targets.at[i],
				arena_printf(owner->run->arena,
			                     "is left out, because a user can forward only to %d complete addresses",
			                     MAX_FORWARD_ADDRESSES));
			has_lost_target = true;
		}
	}
	f_r->keeps_copy = has_itself || has_lost_target;
	return has_itself || f_r->count > 0;
}
