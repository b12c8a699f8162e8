/* import_choices.c - the folders that --skip and --emptied name, and the report of a name that has matched none. */
#include <string.h>

#include "import_private.h"

#include "arena_grow.h"

static const char *const choice_options[] = { [IMPORT_SKIP] = "--skip", [IMPORT_EMPTIED] = "--emptied" };

/* Guards the results in the job's choices. */
static pthread_mutex_t choice_lock = PTHREAD_MUTEX_INITIALIZER;

void import_choices_read(struct import_job *j, const struct args *a)
{
	for (enum import_choice_kind kind = IMPORT_SKIP; kind <= IMPORT_EMPTIED; kind++) {
		size_t position = 0;

		for (const char *name; (name = args_next(a, choice_options[kind], &position)) != NULL;) {
			j->choices = arena_grow(&j->arena, j->choices, j->choice_count, &j->choice_cap,
			                        sizeof(*j->choices));
			j->choices[j->choice_count++] = (struct import_choice){ .kind = kind, .name = name };
		}
	}
}

const char *import_choices_quote(struct arena *a, const char *name)
{
	struct buffer word = { 0 };

	buffer_add_u8(&word, '\'');
	for (const char *c = name; *c != '\0'; c++) {
		if (*c == '\'')
			buffer_add_str(&word, "'\\'");
		buffer_add_u8(&word, (uint8_t)*c);
	}
	buffer_add_u8(&word, '\'');
	return arena_adopt_str(a, &word);
}

static uint8_t shown_separator(const struct import_folder *f)
{
	return f->separator == FILES_SEPARATOR ? '/' : (uint8_t)f->separator;
}

static bool is_below_name(const struct import_folder *f, struct bytes name)
{
	const struct bytes shown = bytes_of(f->shown);

	return shown.n > name.n && bytes_starts(shown, name) && shown.p[name.n] == shown_separator(f);
}

static bool is_chosen(const struct import_choice *c, const struct import_folder *f)
{
	const struct bytes name = bytes_of(c->name), shown = bytes_of(f->shown);

	if (bytes_equal(name, shown))
		return true;
	if (c->kind != IMPORT_SKIP)
		return false;
	if (name.n > 1 && bytes_ends(name, BYTES_LIT("*")))
		return bytes_starts(shown, bytes_sub(name, 0, name.n - 1));
	return f->kind >= IMPORT_OF_OTHER_USER && is_below_name(f, name);
}

/* What the operator may have meant by C: F in another case or with its prefix, or the folders beside F. */
static const char *near_miss(struct arena *a, const struct import_choice *c, const struct import_folder *f)
{
	const struct bytes name = bytes_of(c->name), shown = bytes_of(f->shown);

	if (c->kind == IMPORT_SKIP && is_below_name(f, name))
		return arena_printf(a, "%s%c*", c->name, shown_separator(f));
	if (bytes_equal_nocase(name, shown))
		return arena_str(a, shown);
	if (shown.n > name.n && bytes_ends(shown, name) && shown.p[shown.n - name.n - 1] == shown_separator(f))
		return arena_str(a, shown);
	return NULL;
}

bool import_choices_have(struct import_job *j, enum import_choice_kind kind, const struct import_folder *f)
{
	bool is_named = false;

	(void)pthread_mutex_lock(&choice_lock);
	for (size_t i = 0; i < j->choice_count; i++) {
		struct import_choice *c = &j->choices[i];

		if (c->kind != kind)
			continue;
		if (is_chosen(c, f))
			is_named = c->has_matched = true;
		else if (c->suggestion == NULL)
			c->suggestion = near_miss(&j->choice_arena, c, f);
	}
	(void)pthread_mutex_unlock(&choice_lock);
	return is_named;
}

static void report_unmatched(struct import_job *j, const struct import_choice *c)
{
	const char *option = choice_options[c->kind], *name = import_choices_quote(&j->arena, c->name);

	if (c->kind == IMPORT_SKIP && bytes_equal_nocase_str(bytes_of(c->name), "INBOX"))
		import_job_decision(j, "%s %s has no effect, because the INBOX is always imported", option, name);
	else if (c->suggestion != NULL)
		import_job_decision(j, "%s %s has matched no folder; you may mean %s %s", option, name, option,
		                    import_choices_quote(&j->arena, c->suggestion));
	else if (c->kind == IMPORT_SKIP)
		import_job_decision(j, "%s %s has matched no folder of these users", option, name);
	else
		import_job_decision(j, "%s %s has matched no folder that has lost all its mail", option, name);
}

void import_choices_report(struct import_job *j)
{
	for (size_t i = 0; i < j->choice_count; i++) {
		if (!j->choices[i].has_matched)
			report_unmatched(j, &j->choices[i]);
	}
}
