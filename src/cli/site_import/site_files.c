/* site_files.c - reads the virtual files and the lists of domains and users of `roost import-site`. */
#include <stdlib.h>
#include <string.h>

#include "alias_edit.h"
#include "file.h"
#include "site_import.h"
#include "words.h"

/* The values that people write after a domain. */
#define DECLARING_WORDS "anything domain ok virtual virtualdomain whatever ignore ignored dummy placeholder yes x - 1"

bool site_open_file(struct site_import *run, const char *path, struct typed_text *text, struct fault *why)
{
	struct buffer buffer = { 0 };
	const bool is_read = file_read_all(path, SITE_MAX_FILE, &buffer, NULL, why);
	const struct bytes content = arena_adopt(run->arena, &buffer);
	struct typed_text ahead;
	struct bytes line;

	if (!is_read)
		return false;
	if (!typed_text_open(text, content, path, why))
		return fault_context(why, "%s", path);
	if (bytes_find(content, '\0') < content.n)
		return fault_set(why, FAULT_CLIENT, "%s is not a text file; name the file that postmap reads", path);
	ahead = *text;
	return typed_text_entry(&ahead, &line) || fault_set(why, FAULT_CLIENT, "%s has no entries", path);
}

static struct site_entry *new_file_entry(struct site_import *run, const char *path, unsigned line, const char *name)
{
	struct site_entry *entry = arena_alloc(run->arena, sizeof(*entry));

	*entry = (struct site_entry){ .origin.place = arena_printf(run->arena, "%s:%u", path, line), .name = name };
	return entry;
}

bool site_read_virtual(struct site_import *run, const char *path, struct fault *why)
{
	struct site_source *source = arena_zalloc(run->arena, sizeof(*source));
	char *real = realpath(path, NULL);
	struct virtual_entry parsed;
	struct typed_text text;

	source->id = site_hash(run->arena, bytes_of(real));
	free(real);
	site_list_add(run, &run->sources, source);
	if (!site_open_file(run, path, &text, why))
		return false;
	source->label = path;
	source->ends_in_line = !bytes_ends(text.rest, BYTES_LIT("\n")) && !bytes_ends(text.rest, BYTES_LIT("\r"));
	while (virtual_file_next(&text, run->arena, &parsed)) {
		struct site_entry *entry = new_file_entry(run, path, parsed.line, parsed.name);

		if (parsed.is_indented)
			return fault_set(
				why, FAULT_CLIENT,
				"%s: the first entry is indented, but a line that begins with a space continues the previous one",
				entry->origin.place);
		entry->origin.source = source;
		entry->targets = parsed.targets;
		entry->is_of_aliases = parsed.has_colon && strchr(parsed.name, '@') == NULL;
		site_list_add(run, &run->entries, entry);
	}
	return true;
}

/* A later word without a dot is the value of a table, such as "OK". */
bool site_read_domains(struct site_import *run, const char *path, struct fault *why)
{
	struct typed_text text;
	struct bytes line;

	if (!site_open_file(run, path, &text, why))
		return false;
	while (typed_text_entry(&text, &line)) {
		struct virtual_words words = { 0 };

		virtual_file_split(typed_before_remark(line), run->arena, &words);
		for (size_t i = 0; i < words.count; i++) {
			if (i == 0 || strchr(words.at[i], '.') != NULL)
				site_list_add(run, &run->domains, new_file_entry(run, path, text.line, words.at[i]));
		}
	}
	return true;
}

/* The name is the first word of a table, or the first field of a passwd-file. */
bool site_read_users(struct site_import *run, const char *path, struct fault *why)
{
	struct typed_text text;
	struct bytes line, word;

	if (!site_open_file(run, path, &text, why))
		return false;
	while (typed_text_entry(&text, &line)) {
		if (!typed_next_word(&line, &word) || word.p[0] == '@')
			continue;
		word = bytes_cut(&word, ':');
		if (!alias_check_name(word, NULL)) {
			(void)fault_set(why, FAULT_CLIENT, "the line does not begin with the name of a user");
			return typed_text_fault(&text, why);
		}
		(void)map_put(run->old_users, address_key(run->config, word, run->arena), run);
	}
	return true;
}

static struct bytes domain_key(struct site_import *run, const char *domain)
{
	return bytes_from(address_key(run->config, bytes_of(arena_printf(run->arena, "@%s", domain)), run->arena), 1);
}

static void note_used_domain(struct site_import *run, struct map *used, const char *address)
{
	const char *at = strrchr(address, '@');

	if (at != NULL)
		(void)map_put(used, domain_key(run, at + 1), run);
}

/* "example.org anything" and "john.doe john" have the same form. */
static bool is_declaration(struct site_import *run, const struct map *used, const struct site_entry *e)
{
	return strchr(e->name, '@') == NULL && strchr(e->name, '.') != NULL && !e->origin.source->is_sql &&
	       (map_get(used, domain_key(run, e->name)) != NULL ||
	        (e->targets.count > 0 && words_have(BYTES_LIT(DECLARING_WORDS), bytes_of(e->targets.at[0]))));
}

void site_find_declarations(struct site_import *run)
{
	const struct site_list all = run->entries;
	struct map *used = site_map_new(run);

	for (size_t i = 0; i < run->domains.count; i++)
		(void)map_put(used, domain_key(run, ((struct site_entry *)run->domains.at[i])->name), run);
	for (size_t i = 0; i < all.count; i++) {
		const struct site_entry *e = all.at[i];

		note_used_domain(run, used, e->name);
		for (size_t k = 0; k < e->targets.count; k++)
			note_used_domain(run, used, e->targets.at[k]);
	}
	run->entries = (struct site_list){ 0 };
	for (size_t i = 0; i < all.count; i++)
		site_list_add(run, is_declaration(run, used, all.at[i]) ? &run->domains : &run->entries, all.at[i]);
}
