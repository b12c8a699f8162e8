/* sieve_check.c - a depth-first walk over includes, in which each script is visited once. */
#include "sieve_check.h"

#include "map.h"
#include "sieve_script_private.h"
#include "words.h"

struct checked_script {
	bool exists, is_open;
};

struct include_check {
	sieve_find_fn *find;
	void *arg;
	struct fault *why;
	struct arena arena;
	struct map scripts; /* label -> struct checked_script, in ARENA */
	size_t count;       /* of those that exist */
	unsigned depth;
	bool is_at_event; /* false again once the script has asked where it runs */
};

static bool check_includes_in(struct include_check *c, const struct sieve_node *first);

static bool check_event_allows(struct include_check *c, sieve_extensions_t for_deliveries)
{
	return !c->is_at_event || for_deliveries == 0 ||
	       fault_set(c->why, FAULT_CLIENT, "\"%s\" cannot be used at an IMAP event",
	                 sieve_extension_name(for_deliveries));
}

/* N and its tests, but not its block. */
static bool check_node_at_event(struct include_check *c, const struct sieve_node *n)
{
	if (n->row != NULL && bytes_equal_str(BYTES_LIT("environment"), n->row->name) &&
	    words_have(BYTES_LIT("location phase"), n->at[0]->strings.at[0]))
		c->is_at_event = false;
	for (const struct sieve_node *test = n->tests; test != NULL; test = test->next) {
		if (!check_node_at_event(c, test))
			return false;
	}
	return check_event_allows(c, n->needs & (DELIVERY_EXTENSIONS | EXT(ENVELOPE)));
}

static bool check_new_script(struct include_check *c, struct bytes name, bool is_global, struct checked_script *state)
{
	const struct sieve_script *script;
	bool ok;

	c->why->kind = FAULT_NONE;
	script = c->find(c->arg, name, is_global, c->why);
	if (script == NULL)
		return c->why->kind == FAULT_NONE;
	if (c->depth > SIEVE_INCLUDE_DEPTH_MAX)
		return fault_set(c->why, FAULT_LIMIT, "includes are nested more than %d deep", SIEVE_INCLUDE_DEPTH_MAX);
	if (c->count++ > SIEVE_INCLUDED_MAX)
		return fault_set(c->why, FAULT_LIMIT, "more than %d scripts are included", SIEVE_INCLUDED_MAX);
	state->exists = state->is_open = true;
	c->depth++;
	ok = check_event_allows(c, script->required & DELIVERY_EXTENSIONS) && check_includes_in(c, script->commands);
	c->depth--;
	state->is_open = false;
	return ok;
}

/* TAGS are those of the include command. */
static bool check_named_script(struct include_check *c, struct bytes name, uint64_t tags)
{
	const bool is_global = (tags & TAG(GLOBAL)) != 0;
	const char *label = arena_printf(&c->arena, "%sscript \"%.*s\"", is_global ? "global " : "", BYTES_FMT(name));
	struct checked_script *state = map_get(&c->scripts, bytes_of(label));

	if (state == NULL) {
		state = arena_zalloc(&c->arena, sizeof(*state));
		(void)map_put(&c->scripts, bytes_of(label), state);
		if (!check_new_script(c, name, is_global, state))
			return fault_context(c->why, "%s", label);
	}
	if (state->is_open && (tags & TAG(ONCE)) == 0)
		return fault_set(c->why, FAULT_CLIENT, "%s includes itself", label);
	return state->exists || (tags & TAG(OPTIONAL)) != 0 ||
	       fault_set(c->why, FAULT_CLIENT, "%s does not exist", label);
}

static bool check_includes_in(struct include_check *c, const struct sieve_node *first)
{
	for (const struct sieve_node *n = first; n != NULL; n = n->next) {
		if (c->is_at_event && !check_node_at_event(c, n))
			return fault_context(c->why, "line %u", n->line);
		if (n->row != NULL && bytes_equal_str(BYTES_LIT("include"), n->row->name) && !n->at[0]->has_variables &&
		    !check_named_script(c, n->at[0]->strings.at[0], n->tags))
			return fault_context(c->why, "line %u", n->line);
		if (!check_includes_in(c, n->block))
			return false;
	}
	return true;
}

static bool end_include_check(struct include_check *c, bool ok)
{
	map_fini(&c->scripts);
	arena_fini(&c->arena);
	return ok;
}

bool sieve_check(struct bytes name, bool is_global, sieve_find_fn *find, void *arg, struct fault *why)
{
	struct include_check c = { .find = find, .arg = arg, .why = why };

	return end_include_check(&c, check_named_script(&c, name, is_global ? TAG(GLOBAL) : 0));
}

bool sieve_check_for_events(struct bytes name, bool is_global, sieve_find_fn *find, void *arg, struct fault *why)
{
	struct include_check c = { .find = find, .arg = arg, .why = why, .is_at_event = true };

	return end_include_check(&c, check_named_script(&c, name, is_global ? TAG(GLOBAL) : 0));
}

bool sieve_check_compiled(const struct sieve_script *script, sieve_find_fn *find, void *arg, struct fault *why)
{
	struct include_check c = { .find = find, .arg = arg, .why = why, .count = 1, .depth = 1 };

	return end_include_check(&c, check_includes_in(&c, script->commands));
}
