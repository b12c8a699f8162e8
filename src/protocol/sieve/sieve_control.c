/* sieve_control.c - the flow of a script: blocks, conditions, ihave (RFC 5463) and include (RFC 6609). */
#include "sieve_check.h"
#include "sieve_run_private.h"

static bool check_applicable(struct sieve_state *r, sieve_extensions_t for_deliveries)
{
	return !r->in->is_imap_event || for_deliveries == 0 ||
	       sieve_fail(r, FAULT_CLIENT, "\"%s\" cannot be used at an IMAP event",
	                  sieve_extension_name(for_deliveries));
}

static bool run_node(struct sieve_state *r, const struct sieve_node *n)
{
	sieve_extensions_t missing = n->needs & ~r->frame->enabled;

	r->line = n->line;
	if (n->row == NULL)
		return sieve_fail(r, FAULT_CLIENT, "%s", n->error);
	if (missing != 0)
		return sieve_fail(r, FAULT_CLIENT, "%s needs require \"%s\"", n->row->name,
		                  sieve_extension_name(missing));
	return check_applicable(r, n->needs & (DELIVERY_EXTENSIONS | EXT(ENVELOPE))) && sieve_spend(r, 1) &&
	       n->row->run(r, n);
}

void sieve_run_block(struct sieve_state *r, const struct sieve_node *first)
{
	bool is_taken = false;

	for (const struct sieve_node *n = first; n != NULL && r->flow == FLOW_ON && sieve_spend(r, 0); n = n->next) {
		bool is_alternative = n->row != NULL && (n->row->shape == SHAPE_ELSIF || n->row->shape == SHAPE_ELSE);

		if (!is_alternative || !is_taken)
			is_taken = run_node(r, n);
	}
}

void sieve_run_script(struct sieve_state *r, const struct sieve_script *s, struct bytes name)
{
	struct sieve_frame frame = { .script = s, .outer = r->frame, .name = name, .enabled = s->required };

	frame.depth = r->frame == NULL ? 0 : r->frame->depth + 1;
	if (r->frame == NULL && r->in->is_imap_event)
		r->flags = r->in->flags;
	r->frame = &frame;
	if (check_applicable(r, s->required & DELIVERY_EXTENSIONS))
		sieve_run_block(r, s->commands);
	if (frame.outer == NULL)
		sieve_add_old_notices(r);
	r->frame = frame.outer;
	map_fini(&frame.variables);
	if (r->flow == FLOW_RETURN)
		r->flow = FLOW_ON;
}

static bool run_branch(struct sieve_state *r, const struct sieve_node *n)
{
	if (n->tests != NULL && !run_node(r, n->tests))
		return false;
	sieve_run_block(r, n->block);
	return true;
}

static bool run_true(struct sieve_state *r, const struct sieve_node *n)
{
	return true;
}

static bool run_false(struct sieve_state *r, const struct sieve_node *n)
{
	return false;
}

static bool run_not(struct sieve_state *r, const struct sieve_node *n)
{
	return !run_node(r, n->tests);
}

static bool run_allof(struct sieve_state *r, const struct sieve_node *n)
{
	const struct sieve_node *test = n->tests;

	while (test != NULL && run_node(r, test))
		test = test->next;
	return test == NULL;
}

static bool run_anyof(struct sieve_state *r, const struct sieve_node *n)
{
	const struct sieve_node *test = n->tests;

	while (test != NULL && !run_node(r, test))
		test = test->next;
	return test != NULL;
}

static bool run_stop(struct sieve_state *r, const struct sieve_node *n)
{
	r->flow = FLOW_STOP;
	return true;
}

static bool run_return(struct sieve_state *r, const struct sieve_node *n)
{
	r->flow = FLOW_RETURN;
	return true;
}

static bool run_ihave(struct sieve_state *r, const struct sieve_node *n)
{
	/* These two change how strings are read, so only `require` can enable them. */
	sieve_extensions_t allowed = r->frame->script->allowed & ~(EXT(VARIABLES) | EXT(ENCODED)), all = 0;

	for (size_t i = 0; i < n->at[0]->strings.count && sieve_spend(r, 30); i++) {
		sieve_extensions_t one = sieve_extension_find(n->at[0]->strings.at[i], allowed);

		if (one == 0)
			return false;
		all |= one;
	}
	r->frame->enabled |= all;
	return true;
}

static bool run_error(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes text = mime_cut(sieve_string(r, n->at[0]), FAULT_WHAT_MAX / 2);

	return sieve_fail(r, FAULT_CLIENT, "%.*s", BYTES_FMT(text));
}

static bool may_include(struct sieve_state *r, struct bytes label)
{
	for (const struct sieve_frame *f = r->frame; f != NULL; f = f->outer) {
		if (bytes_equal(f->name, label))
			return sieve_fail(r, FAULT_CLIENT, "%.*s includes itself", SIEVE_SHOWN(label));
	}
	if (r->frame->depth == SIEVE_INCLUDE_DEPTH_MAX)
		return sieve_fail(r, FAULT_LIMIT, "includes are nested more than %d deep", SIEVE_INCLUDE_DEPTH_MAX);
	map_put(&r->included, label, r);
	if (r->included.n > SIEVE_INCLUDED_MAX)
		return sieve_fail(r, FAULT_LIMIT, "more than %d scripts are included", SIEVE_INCLUDED_MAX);
	return sieve_spend(r, SIEVE_HOST_STEPS);
}

/* The first script has no name here: it is known by its address. */
static bool is_running(const struct sieve_state *r, const struct sieve_script *s)
{
	const struct sieve_frame *f = r->frame;

	while (f != NULL && f->script != s)
		f = f->outer;
	return f != NULL;
}

static bool run_include(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes name = sieve_string(r, n->at[0]), label;
	const struct sieve_script *s = NULL;
	struct buffer b = { 0 };
	struct fault why = { 0 };

	buffer_addf(&b, "the %sscript \"%.*s\"", HAS_TAG(n, GLOBAL) ? "global " : "", BYTES_FMT(name));
	label = sieve_settle(r, &b);
	if ((HAS_TAG(n, ONCE) && map_get(&r->included, label) != NULL) || !may_include(r, label))
		return false;
	if (r->in->host->script != NULL)
		s = r->in->host->script(r->in->arg, name, HAS_TAG(n, GLOBAL), &why);
	if (s == NULL && why.kind != FAULT_NONE)
		return sieve_fail(r, why.kind, "%.*s: %s", SIEVE_SHOWN(label), why.what);
	if (s == NULL)
		return HAS_TAG(n, OPTIONAL) || sieve_fail(r, FAULT_CLIENT, "%.*s does not exist", SIEVE_SHOWN(label));
	if (HAS_TAG(n, ONCE) && is_running(r, s))
		return true;
	sieve_run_script(r, s, label);
	return sieve_is_ok(r) || fault_context(r->why, "line %u: %.*s", n->line, SIEVE_SHOWN(label));
}

const struct sieve_row sieve_control_rows[] = {
	{ "if", SHAPE_IF, 0, "", 0, 0, run_branch },
	{ "elsif", SHAPE_ELSIF, 0, "", 0, 0, run_branch },
	{ "else", SHAPE_ELSE, 0, "", 0, 0, run_branch },
	{ "require", SHAPE_COMMAND, 0, "C", 0, 0, run_true },
	{ "stop", SHAPE_COMMAND, 0, "", 0, 0, run_stop },
	{ "true", SHAPE_TEST, 0, "", 0, 0, run_true },
	{ "false", SHAPE_TEST, 0, "", 0, 0, run_false },
	{ "not", SHAPE_NOT, 0, "", 0, 0, run_not },
	{ "allof", SHAPE_TESTS, 0, "", 0, 0, run_allof },
	{ "anyof", SHAPE_TESTS, 0, "", 0, 0, run_anyof },
	{ "ihave", SHAPE_TEST, EXT(IHAVE), "C", 0, 0, run_ihave },
	{ "error", SHAPE_COMMAND, EXT(IHAVE), "s", 0, 0, run_error },
	{ "include", SHAPE_COMMAND, EXT(INCLUDE), "p", TAG(PERSONAL) | TAG(GLOBAL) | TAG(ONCE) | TAG(OPTIONAL), 0,
	  run_include },
	{ "return", SHAPE_COMMAND, EXT(INCLUDE), "", 0, 0, run_return },
	{ 0 },
};
