/* postfix_table.c - Postfix's rules for rewriting a recipient, with its default propagation of extensions. */
#include "postfix_table.h"

#include <string.h>

#include "address.h"
#include "postfix_settings.h"
#include "user_name.h"
#include "words.h"

/* Postfix's default for the length of an address and for the number of rewrites and targets. A site with a long list
 * has raised it. */
#define USUAL_REWRITE_LIMIT 1000
#define MAX_ALIAS_LEVELS 100

struct rewriting {
	const struct postfix_table *table;
	struct arena arena;
	struct map ended, aliased; /* in the delivery to one of the virtual table's results */
	size_t rewrites;
	struct postfix_expansion result;
};

static void add_postfix_row(struct postfix_table *table, const struct site_entry *e)
{
	struct site_import *run = table->run;
	const char *name = postfix_fold(run->arena, bytes_of(e->name));
	struct map *map = e->is_of_aliases ? table->aliases : table->virtual;
	struct postfix_row *row = map_get(map, bytes_of(name));

	if (row == NULL) {
		row = arena_alloc(run->arena, sizeof(*row));
		*row = (struct postfix_row){ .name = name, .origin = e->origin };
		(void)map_put(map, bytes_of(name), row);
		site_list_add(run, &table->rows, row);
	} else if (!e->origin.source->is_sql || e->origin.source != row->origin.source) {
		return;
	}
	for (size_t i = 0; i < e->targets.count; i++) {
		if (!virtual_is_vacation_target(e->name, e->targets.at[i]))
			virtual_words_add(&row->targets, run->arena, bytes_of(e->targets.at[i]));
	}
	table->target_count += e->targets.count;
}

struct postfix_table *postfix_table_new(struct site_import *run)
{
	struct postfix_table *table = arena_alloc(run->arena, sizeof(*table));

	*table = (struct postfix_table){ .run = run, .virtual = site_map_new(run), .aliases = site_map_new(run) };
	for (size_t i = 0; i < run->entries.count; i++)
		add_postfix_row(table, run->entries.at[i]);
	return table;
}

static bool is_never_split(struct bytes local, const char *delimiters)
{
	if (words_have(BYTES_LIT("postmaster mailer-daemon double-bounce"), local))
		return true;
	if (strchr(delimiters, '-') == NULL)
		return false;
	return bytes_starts(local, BYTES_LIT("owner-")) || bytes_ends(local, BYTES_LIT("-request"));
}

struct bytes postfix_user(const struct site_import *run, struct bytes address)
{
	const struct bytes local = bytes_sub(address, 0, bytes_rfind(address, '@'));
	const char *delimiters = run->postfix->delimiters;
	size_t n = 0;

	while (n < local.n && strchr(delimiters, local.p[n]) == NULL)
		n++;
	return n == 0 || is_never_split(local, delimiters) ? local : bytes_sub(local, 0, n);
}

/* Without the old settings, the names without a domain are assumed to have applied where they do in Roost. */
static bool is_local_for_postfix(const struct site_import *run, struct bytes domain)
{
	if (postfix_local_domain(run, domain) != NULL)
		return true;
	if (run->postfix->path != NULL)
		return false;
	if (user_names_have_domains(run->config))
		return bytes_equal_str(domain, run->postfix->origin);
	return map_get(run->site_domains, domain) != NULL;
}

static const struct postfix_row *find_postfix_row(struct rewriting *r, const struct map *map, struct bytes local,
                                                  struct bytes suffix)
{
	const struct postfix_row *row;

	row = map_get(map, bytes_of(arena_printf(&r->arena, "%.*s%.*s", BYTES_FMT(local), BYTES_FMT(suffix))));
	return row != NULL && row->targets.count > 0 ? row : NULL;
}

/* *EXTENSION_R is the part of ADDRESS that the row's name lacks, and that its targets get. */
static const struct postfix_row *find_virtual_row(struct rewriting *r, struct bytes address, struct bytes *extension_r)
{
	const struct site_import *run = r->table->run;
	const struct bytes local = bytes_sub(address, 0, bytes_rfind(address, '@'));
	const struct bytes user = postfix_user(run, address), suffix = bytes_from(address, local.n);
	const struct bytes domain = bytes_from(suffix, 1);
	const bool is_own = is_local_for_postfix(run, domain) || bytes_equal_str(domain, run->postfix->origin);
	const struct bytes suffixes[] = { suffix, BYTES_NONE };
	const struct postfix_row *row;

	*extension_r = BYTES_NONE;
	for (size_t i = 0; i < (is_own ? 2 : 1); i++) {
		if ((row = find_postfix_row(r, r->table->virtual, local, suffixes[i])) != NULL)
			return row;
		if ((row = find_postfix_row(r, r->table->virtual, user, suffixes[i])) != NULL) {
			*extension_r = bytes_from(local, user.n);
			return row;
		}
	}
	return find_postfix_row(r, r->table->virtual, BYTES_NONE, suffix);
}

/* The address that the target WORD stands for in the expansion of FROM. */
static const char *complete_target(struct rewriting *r, const char *word, struct bytes from, struct bytes extension)
{
	const struct bytes text = bytes_of(word + (word[0] == '\\'));
	struct bytes local = bytes_sub(text, 0, bytes_rfind(text, '@')), domain = bytes_from(text, local.n + 1);

	if (virtual_is_command_or_file(word))
		return word;
	if (local.n == 0)
		local = bytes_sub(from, 0, bytes_rfind(from, '@') - extension.n);
	if (domain.n == 0)
		domain = bytes_of(r->table->run->postfix->origin);
	return postfix_fold(&r->arena, bytes_of(arena_printf(&r->arena, "%.*s%.*s@%.*s", BYTES_FMT(local),
	                                                     BYTES_FMT(extension), BYTES_FMT(domain))));
}

static void end_rewriting_at(struct rewriting *r, const char *end)
{
	if (map_put(&r->ended, bytes_of(end), r) == NULL)
		virtual_words_add(&r->result.ends, r->table->run->arena, bytes_of(end));
}

static void rewrite_virtual(struct rewriting *r, const char *address, unsigned level);

/* The local delivery agent follows the aliases, and queues the mail for other domains again. */
static void deliver_rewritten(struct rewriting *r, const char *address, unsigned level)
{
	const struct site_import *run = r->table->run;
	const struct bytes text = bytes_of(address), local = bytes_sub(text, 0, bytes_rfind(text, '@'));
	const struct postfix_row *row = NULL;

	if (!virtual_is_command_or_file(address) && is_local_for_postfix(run, bytes_from(text, local.n + 1))) {
		row = find_postfix_row(r, r->table->aliases, local, BYTES_NONE);
		if (row == NULL)
			row = find_postfix_row(r, r->table->aliases, postfix_user(run, text), BYTES_NONE);
	}
	if (row == NULL) {
		end_rewriting_at(r, address);
		return;
	}
	r->result.loops |= level > MAX_ALIAS_LEVELS;
	if (r->result.loops || map_put(&r->aliased, bytes_of(row->name), r) != NULL)
		return;
	for (size_t i = 0; i < row->targets.count; i++) {
		const char *word = row->targets.at[i], *target = complete_target(r, word, text, BYTES_NONE);

		if (word[0] == '\\' || bytes_equal_nocase_str(bytes_of(word), row->name) ||
		    strcmp(target, address) == 0)
			end_rewriting_at(r, target);
		else if (postfix_local_domain(run, address_split(bytes_of(target)).domain) != NULL)
			deliver_rewritten(r, target, level + 1);
		else
			rewrite_virtual(r, target, level + 1);
	}
}

/* Replace the address at POSITION by its first target, and append the others. An address that has been its own
 * target is in FINAL. False: it stays. */
static bool rewrite_once(struct rewriting *r, struct virtual_words *list, size_t position, struct map *final)
{
	const struct bytes address = bytes_of(list->at[position]);
	const size_t limit = USUAL_REWRITE_LIMIT + r->table->target_count;
	const struct postfix_row *row;
	struct bytes extension;

	if (virtual_is_command_or_file(list->at[position]) || map_get(final, address) != NULL)
		return false;
	if ((row = find_virtual_row(r, address, &extension)) == NULL)
		return false;
	for (size_t i = 0; i < row->targets.count; i++) {
		const char *target = complete_target(r, row->targets.at[i], address, extension);

		if (i == 0)
			list->at[position] = target;
		else
			virtual_words_add(list, &r->arena, bytes_of(target));
		if (bytes_equal_str(address, target))
			(void)map_put(final, address, r);
	}
	r->result.loops = ++r->rewrites > limit || list->count > limit || address.n > USUAL_REWRITE_LIMIT;
	return true;
}

static void rewrite_virtual(struct rewriting *r, const char *address, unsigned level)
{
	struct virtual_words list = { 0 };
	struct map final = { 0 }, delivered = { 0 };

	virtual_words_add(&list, &r->arena, bytes_of(address));
	for (size_t i = 0; i < list.count && !r->result.loops;) {
		if (!rewrite_once(r, &list, i, &final))
			i++;
	}
	map_fini(&final);
	for (size_t i = 0; i < list.count && !r->result.loops; i++) {
		if (level == 0) {
			map_fini(&r->ended);
			map_fini(&r->aliased);
		}
		if (map_put(&delivered, bytes_of(list.at[i]), r) == NULL)
			deliver_rewritten(r, list.at[i], level);
	}
	map_fini(&delivered);
}

struct postfix_expansion postfix_table_expand(const struct postfix_table *table, const char *address)
{
	struct rewriting r = { .table = table };

	rewrite_virtual(&r, postfix_fold(&r.arena, bytes_of(address)), 0);
	if (r.result.loops)
		r.result.ends.count = 0;
	map_fini(&r.ended);
	map_fini(&r.aliased);
	arena_fini(&r.arena);
	return r.result;
}
