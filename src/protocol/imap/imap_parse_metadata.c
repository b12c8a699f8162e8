/* imap_parse_metadata.c - GETMETADATA and SETMETADATA (RFC 5464), and what LIST can return of them (RFC 9590).
 *
 * Options of GETMETADATA are read before the mailbox, as the RFC's grammar has them, and behind it, as its examples do;
 * entries without parentheses may be several, as in an example of it. As in Cyrus, the mailbox may be a pattern, and so
 * may the entries of GETMETADATA.
 *
 * GETANNOTATION and SETANNOTATION (draft-daboo-imap-annotatemore-08) name the same entries, with the scope in an
 * attribute. */
#include "arena_grow.h"
#include "imap_parse_private.h"
#include "list_pattern.h"
#include "metadata_pattern.h"

#define COMPONENTS_MIN 2
#define COMPONENTS_MIN_VENDOR 4

static bool bad_entry(struct imap_parser *p, const char *what)
{
	return fault_set(p->why, FAULT_CLIENT, "an entry's name %s", what);
}

/* How many components NAME has; 0: it has an empty one, or ends with a slash. */
static size_t components(struct bytes name)
{
	size_t n = 0;

	while (name.n > 0) {
		size_t end = bytes_find(bytes_from(name, 1), '/');

		if (name.p[0] != '/' || end == 0 || name.n == 1)
			return 0;
		n++;
		name = bytes_from(name, 1 + end);
	}
	return n;
}

static bool is_below(struct bytes name, struct bytes top)
{
	return bytes_starts(name, top) && (name.n == top.n || name.p[top.n] == '/');
}

/* RFC 5464 section 3.2. IS_TOP: what is below it is asked for, so that it may be shorter. */
static bool check_entry(struct imap_parser *p, struct bytes name, bool is_top)
{
	bool is_vendor = is_below(name, BYTES_LIT("/private/vendor")) || is_below(name, BYTES_LIT("/shared/vendor"));
	size_t n = components(name);

	for (size_t i = 0; i < name.n; i++) {
		if (name.p[i] < ' ' || name.p[i] >= 0x7f)
			return bad_entry(p, "is not printable ASCII");
	}
	if (metadata_has_wildcard(name))
		return bad_entry(p, "has a wildcard");
	if (n == 0 || name.p[0] != '/')
		return bad_entry(p, "is not /one/or/more components");
	if (!is_below(name, BYTES_LIT("/private")) && !is_below(name, BYTES_LIT("/shared")))
		return bad_entry(p, "begins with /private or /shared");
	if (!is_top && n < (is_vendor ? COMPONENTS_MIN_VENDOR : COMPONENTS_MIN))
		return bad_entry(p,
		                 is_vendor ? "of a vendor has four components or more" : "has two components or more");
	return true;
}

static bool add_wildcard(struct imap_parser *p, struct bytes pattern)
{
	struct metadata_args *m = p->cmd->metadata;
	size_t total = pattern.n;

	if (!bytes_starts(pattern, BYTES_LIT("/private")) && !bytes_starts(pattern, BYTES_LIT("/shared")))
		return bad_entry(p, "begins with /private or /shared");
	/* Each byte is matched against every entry of a mailbox without a pause. */
	for (size_t i = 0; i < m->wildcard_count; i++)
		total += m->wildcards[i].n;
	if (total > LIST_PATTERN_MAX)
		return fault_set(p->why, FAULT_LIMIT, "the entries with wildcards have more than %d bytes in all",
		                 LIST_PATTERN_MAX);
	if (m->wildcard_count == METADATA_WILDCARDS_MAX)
		return fault_set(p->why, FAULT_LIMIT, "more than %d entries with wildcards", METADATA_WILDCARDS_MAX);
	if (m->wildcards == NULL)
		m->wildcards = arena_array(p->a, METADATA_WILDCARDS_MAX, sizeof(*m->wildcards));
	m->wildcards[m->wildcard_count++] = pattern;
	return true;
}

/* Add the entry whose name is SCOPE followed by REST. */
static bool add_scoped_entry(struct imap_parser *p, size_t *cap, struct bytes scope, struct bytes rest,
                             struct bytes value)
{
	const enum imap_verb verb = p->cmd->verb;
	struct metadata_args *m = p->cmd->metadata;
	uint8_t *lower = arena_alloc(p->a, scope.n + rest.n + 1);
	const struct bytes name = bytes_make(lower, scope.n + rest.n);

	for (size_t i = 0; i < name.n; i++)
		lower[i] = ascii_lower(i < scope.n ? scope.p[i] : rest.p[i - scope.n]);
	if ((verb == IMAP_GETMETADATA || verb == IMAP_GETANNOTATION) && metadata_has_wildcard(name))
		return add_wildcard(p, name);
	if (scope.n > 0 && !bytes_starts(rest, BYTES_LIT("/")))
		return bad_entry(p, "begins with a slash");
	if (m->count == METADATA_ENTRIES_MAX)
		return fault_set(p->why, FAULT_LIMIT, "more than %d entries", METADATA_ENTRIES_MAX);
	m->entries = arena_grow(p->a, m->entries, m->count, cap, sizeof(*m->entries));
	m->entries[m->count++] = (struct metadata_entry){ name, value };
	return check_entry(p, name, m->depth != METADATA_DEPTH_0 || verb == IMAP_GETANNOTATION);
}

static bool add_entry(struct imap_parser *p, size_t *cap, struct bytes name, struct bytes value)
{
	return add_scoped_entry(p, cap, BYTES_NONE, name, value);
}

/* entry / "(" entry *(SP entry) ")" */
static bool take_entries(struct imap_parser *p)
{
	bool in_list = cursor_take(&p->c, '(');
	struct bytes name;
	size_t cap = 0;

	do {
		if (!imap_take_astring(&p->c, p->a, &name, p->why) || !add_entry(p, &cap, name, BYTES_NONE))
			return false;
	} while (cursor_peek(&p->c) == ' ' && cursor_left(&p->c) > 1 && cursor_take(&p->c, ' '));
	return !in_list || cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the entries", p->why);
}

bool imap_take_metadata_entries(struct imap_parser *p)
{
	bool in_list = cursor_peek(&p->c) == '(';
	struct bytes name;
	size_t cap = 0;

	p->cmd->metadata = arena_zalloc(p->a, sizeof(*p->cmd->metadata));
	/* Without parentheses it is one: what follows is another option. */
	if (in_list)
		return take_entries(p);
	return imap_take_astring(&p->c, p->a, &name, p->why) && add_entry(p, &cap, name, BYTES_NONE);
}

static bool take_depth(struct imap_parser *p)
{
	struct metadata_args *m = p->cmd->metadata;
	struct bytes word;

	if (!imap_take_atom(&p->c, &word, p->why))
		return false;
	if (bytes_equal_str(word, "0"))
		m->depth = METADATA_DEPTH_0;
	else if (bytes_equal_str(word, "1"))
		m->depth = METADATA_DEPTH_1;
	else if (bytes_equal_nocase_str(word, "infinity"))
		m->depth = METADATA_DEPTH_INFINITY;
	else
		return imap_expected(&p->c, "a depth of 0, 1 or infinity before this", p->why);
	return true;
}

/* "(MAXSIZE 1024 DEPTH 1)", each once. */
static bool take_options(struct imap_parser *p)
{
	struct metadata_args *m = p->cmd->metadata;
	bool has_depth = false;

	p->c.p++;
	do {
		if (!m->has_maxsize && cursor_take_nocase(&p->c, BYTES_LIT("MAXSIZE "))) {
			m->has_maxsize = true;
			if (!imap_take_number(&p->c, UINT32_MAX, &m->maxsize, p->why))
				return false;
		} else if (!has_depth && cursor_take_nocase(&p->c, BYTES_LIT("DEPTH "))) {
			has_depth = true;
			if (!take_depth(p))
				return false;
		} else {
			return imap_expected(&p->c, "MAXSIZE or DEPTH, once, with its value", p->why);
		}
	} while (cursor_take(&p->c, ' '));
	return cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the options", p->why);
}

/* No entry begins so: they begin with a slash or a quote. */
static bool are_options(const struct imap_parser *p)
{
	return cursor_left(&p->c) > 1 && p->c.p[0] == '(' && ascii_is_alpha(p->c.p[1]);
}

/* Read the mailbox and the space after it. The arguments began at START. */
static bool take_mailbox(struct imap_parser *p, const uint8_t *start)
{
	p->cmd->metadata->before = bytes_make(start, (size_t)(p->c.p - start));
	if (!imap_take_list_mailbox(&p->c, p->a, &p->cmd->mailbox, p->why))
		return false;
	p->cmd->metadata->after = cursor_rest(&p->c);
	return imap_take_space(&p->c, p->why);
}

/* The beginning of the arguments of a command without options. */
static bool begin_with_mailbox(struct imap_parser *p)
{
	const uint8_t *start = p->c.p;

	p->cmd->metadata = arena_zalloc(p->a, sizeof(*p->cmd->metadata));
	return imap_take_space(&p->c, p->why) && take_mailbox(p, start);
}

bool imap_parse_getmetadata(struct imap_parser *p)
{
	const uint8_t *start = p->c.p;
	bool is_before;

	p->cmd->metadata = arena_zalloc(p->a, sizeof(*p->cmd->metadata));
	if (!imap_take_space(&p->c, p->why))
		return false;
	is_before = cursor_peek(&p->c) == '(';
	if (is_before && (!take_options(p) || !imap_take_space(&p->c, p->why)))
		return false;
	if (!take_mailbox(p, start))
		return false;
	if (!is_before && are_options(p) && (!take_options(p) || !imap_take_space(&p->c, p->why)))
		return false;
	return take_entries(p);
}

bool imap_take_nstring8(struct imap_parser *p, struct bytes *value_r)
{
	bool is_binary = cursor_take(&p->c, '~');

	if (is_binary && cursor_peek(&p->c) != '{')
		return imap_expected(&p->c, "a literal behind ~", p->why);
	if (!imap_take_nstring(&p->c, p->a, value_r, p->why))
		return false;
	if (!is_binary && value_r->n > 0 && bytes_find(*value_r, '\0') < value_r->n)
		return fault_set(p->why, FAULT_CLIENT, "NUL is for a literal with ~ before it");
	/* An empty one is not NIL. */
	if (value_r->p != NULL && value_r->n == 0)
		*value_r = BYTES_LIT("");
	return true;
}

bool imap_parse_setmetadata(struct imap_parser *p)
{
	struct bytes name, value;
	size_t cap = 0;

	if (!begin_with_mailbox(p))
		return false;
	if (!cursor_take(&p->c, '('))
		return imap_expected(&p->c, "a list of entries and values", p->why);
	do {
		if (!imap_take_astring(&p->c, p->a, &name, p->why) || !imap_take_space(&p->c, p->why) ||
		    !imap_take_nstring8(p, &value) || !add_entry(p, &cap, name, value))
			return false;
	} while (cursor_take(&p->c, ' '));
	return cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the entries and values", p->why);
}

/* One pattern, or several in parentheses. */
static bool take_patterns(struct imap_parser *p, struct bytes_list *list)
{
	const bool in_list = cursor_take(&p->c, '(');
	struct bytes pattern;

	do {
		if (!imap_take_list_mailbox(&p->c, p->a, &pattern, p->why) || !bytes_list_add(p, list, pattern))
			return false;
	} while (in_list && cursor_take(&p->c, ' '));
	return !in_list || cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the list", p->why);
}

/* The attributes that PATTERN selects. Others of the draft, such as content-type, have no values here or in Cyrus. */
static unsigned attributes_matching(struct bytes pattern)
{
	unsigned bits = 0;

	for (const struct annotation_attribute_row *a = annotation_attributes; a->name != NULL; a++) {
		if (bytes_equal_nocase_str(pattern, a->name) || list_match(pattern, bytes_of(a->name), '.'))
			bits |= a->bits;
	}
	return bits;
}

bool imap_parse_getannotation(struct imap_parser *p)
{
	struct bytes_list entries = { 0 }, attributes = { 0 };
	unsigned bits = 0;
	size_t cap = 0;

	if (!begin_with_mailbox(p) || !take_patterns(p, &entries) || !imap_take_space(&p->c, p->why) ||
	    !take_patterns(p, &attributes))
		return false;
	if (attributes.count > METADATA_WILDCARDS_MAX)
		return fault_set(p->why, FAULT_LIMIT, "more than %d attributes", METADATA_WILDCARDS_MAX);
	for (size_t i = 0; i < attributes.count; i++)
		bits |= attributes_matching(attributes.at[i]);
	p->cmd->metadata->attributes = bits;
	for (size_t i = 0; i < entries.count; i++) {
		if ((bits & (ANNOTATION_VALUE_PRIV | ANNOTATION_SIZE_PRIV)) != 0 &&
		    !add_scoped_entry(p, &cap, BYTES_LIT("/private"), entries.at[i], BYTES_NONE))
			return false;
		if ((bits & (ANNOTATION_VALUE_SHARED | ANNOTATION_SIZE_SHARED)) != 0 &&
		    !add_scoped_entry(p, &cap, BYTES_LIT("/shared"), entries.at[i], BYTES_NONE))
			return false;
	}
	return true;
}

/* entry SP "(" attribute SP value *(SP attribute SP value) ")" */
static bool take_entry_values(struct imap_parser *p, size_t *cap)
{
	struct bytes entry, attribute, value;

	if (!imap_take_astring(&p->c, p->a, &entry, p->why) || !imap_take_space(&p->c, p->why))
		return false;
	if (!cursor_take(&p->c, '('))
		return imap_expected(&p->c, "a list of attributes and values", p->why);
	do {
		bool is_shared;

		if (!imap_take_astring(&p->c, p->a, &attribute, p->why) || !imap_take_space(&p->c, p->why) ||
		    !imap_take_nstring8(p, &value))
			return false;
		is_shared = bytes_equal_nocase_str(attribute, "value.shared");
		if (!is_shared && !bytes_equal_nocase_str(attribute, "value.priv"))
			return fault_set(p->why, FAULT_CLIENT, "only value.priv and value.shared can be set");
		if (!add_scoped_entry(p, cap, bytes_of(is_shared ? "/shared" : "/private"), entry, value))
			return false;
	} while (cursor_take(&p->c, ' '));
	return cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the attributes and values", p->why);
}

bool imap_parse_setannotation(struct imap_parser *p)
{
	size_t cap = 0;
	bool in_list;

	if (!begin_with_mailbox(p))
		return false;
	in_list = cursor_take(&p->c, '(');
	do {
		if (!take_entry_values(p, &cap))
			return false;
	} while (cursor_take(&p->c, ' '));
	return !in_list || cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the entries", p->why);
}
