/* sieve_rules.c - what a command has to satisfy beyond its row, and what is prepared once for all runs. */
#include <string.h>

#include "sieve_script_private.h"

static bool is_named(const struct sieve_node *n, const char *name)
{
	return strcmp(n->row->name, name) == 0;
}

static struct bytes constant_of(const struct sieve_node *n, enum sieve_tag tag)
{
	return sieve_tagged(n, tag)->strings.at[0];
}

static bool rule_require(struct sieve_parser *p, const struct sieve_node *n)
{
	if (p->is_past_require)
		return SIEVE_REFUSE(p, "require has to stand before all other commands");
	for (size_t i = 0; i < n->at[0]->strings.count; i++) {
		struct bytes name = n->at[0]->strings.at[i];
		sieve_extensions_t set = sieve_extension_find(name, p->script->allowed);

		if (set == 0)
			return SIEVE_REFUSE(p, "%s extension \"%.*s\"",
			                    sieve_extension_find(name, SIEVE_ALL_EXTENSIONS) == 0 ? "unknown"
			                                                                          : "disabled",
			                    SIEVE_SHOWN(name));
		p->script->required |= set;
	}
	return true;
}

static bool rule_comparator(struct sieve_parser *p, struct sieve_node *n)
{
	struct bytes name = HAS_TAG(n, COMPARATOR) ? constant_of(n, TAG_COMPARATOR) : BYTES_LIT("i;ascii-casemap");

	if (bytes_equal_nocase_str(name, "i;ascii-casemap")) {
		n->comparator = EXT_CASEMAP;
	} else if (bytes_equal_nocase_str(name, "i;octet")) {
		n->comparator = EXT_OCTET;
	} else if (bytes_equal_nocase_str(name, "i;unicode-casemap")) {
		n->comparator = EXT_UNICODE;
		n->needs |= EXT(UNICODE);
	} else if (bytes_equal_nocase_str(name, "i;ascii-numeric")) {
		n->comparator = EXT_NUMERIC;
		n->needs |= EXT(NUMERIC);
		if ((n->tags & (TAG(CONTAINS) | TAG(MATCHES) | TAG(REGEX))) != 0)
			return SIEVE_REFUSE(p, "i;ascii-numeric cannot match a part of a string");
	} else {
		n->row = NULL;
		return SIEVE_REFUSE(p, "unknown comparator \"%.*s\"", SIEVE_SHOWN(name));
	}
	return true;
}

static bool rule_relation(struct sieve_parser *p, struct sieve_node *n)
{
	static const char *const by_bits[] = { NULL, "lt", "eq", "le", "gt", "ne", "ge" };
	struct bytes name = BYTES_LIT("eq");

	if (HAS_TAG(n, VALUE) || HAS_TAG(n, COUNT))
		name = constant_of(n, HAS_TAG(n, VALUE) ? TAG_VALUE : TAG_COUNT);
	for (n->relation = 1; n->relation < SIEVE_COUNT(by_bits); n->relation++) {
		if (bytes_equal_nocase_str(name, by_bits[n->relation]))
			return true;
	}
	return SIEVE_REFUSE(p, "unknown relation \"%.*s\"", SIEVE_SHOWN(name));
}

static bool rule_regexes(struct sieve_parser *p, struct sieve_node *n)
{
	if (!HAS_TAG(n, REGEX) || n->keys->has_variables)
		return true;
	n->regexes = sieve_script_alloc(p, n->keys->strings.count * sizeof(*n->regexes));
	for (size_t i = 0; i < n->keys->strings.count; i++) {
		const uint64_t ranges = sieve_regex_range_size(n->keys->strings.at[i]);
		size_t size;

		if (ranges > p->range_room)
			return SIEVE_REFUSE(p, "the ranges in the regular expressions span too many characters");
		p->range_room -= ranges;
		n->regexes[i] = sieve_regex_compile(n, n->keys->strings.at[i], &p->script->arena, &size, p->why);
		if (n->regexes[i] == NULL)
			return false;
		if (size > p->regex_room)
			return SIEVE_REFUSE(p, "the regular expressions take too much memory");
		p->regex_room -= size;
		p->script->regex_bytes += size;
	}
	return true;
}

static bool rule_tags(struct sieve_parser *p, const struct sieve_node *n)
{
	uint64_t possible = n->row->tags | n->row->own_tags;

	if ((possible & TAG(OVER)) != 0 && n->tags == 0)
		return SIEVE_REFUSE(p, "size needs :over or :under");
	if ((possible & TAG(INDEX)) != 0 && HAS_TAG(n, LAST) && !HAS_TAG(n, INDEX))
		return SIEVE_REFUSE(p, ":last needs :index");
	if (HAS_TAG(n, INDEX) && sieve_tagged(n, TAG_INDEX)->number == 0)
		return SIEVE_REFUSE(p, ":index counts from 1");
	if ((n->tags & (TAG(ANYCHILD) | TAGS_MIME_OPTION)) != 0 && !HAS_TAG(n, MIME))
		return SIEVE_REFUSE(p, "a tag of %s needs :mime", n->row->name);
	if ((possible & TAG(FCC)) != 0 && (n->tags & TAGS_FILING) != 0 && !HAS_TAG(n, FCC))
		return SIEVE_REFUSE(p, "a tag of %s needs :fcc", n->row->name);
	return true;
}

static bool rule_loop(struct sieve_parser *p, struct sieve_node *n)
{
	while (n->loop != NULL && HAS_TAG(n, NAME) &&
	       !(HAS_TAG(n->loop, NAME) && bytes_equal(constant_of(n, TAG_NAME), constant_of(n->loop, TAG_NAME))))
		n->loop = n->loop->loop;
	return n->loop != NULL || SIEVE_REFUSE(p, "%s is outside its foreverypart", n->row->name);
}

bool sieve_apply_rules(struct sieve_parser *p, struct sieve_node *n)
{
	sieve_extensions_t missing;

	n->sets_captures = (p->script->required & EXT(VARIABLES)) != 0 && !is_named(n, "body") &&
	                   !is_named(n, "deleteheader") && !is_named(n, "denotify");
	if (!rule_tags(p, n) ||
	    (n->keys != NULL && !(rule_comparator(p, n) && rule_relation(p, n) && rule_regexes(p, n))))
		return false;
	missing = n->needs & ~p->script->required;
	if (missing != 0 && (p->script->required & EXT(IHAVE)) == 0)
		return SIEVE_REFUSE(p, "%s needs require \"%s\"", n->row->name, sieve_extension_name(missing));
	if (is_named(n, "break") || is_named(n, "extracttext"))
		return rule_loop(p, n);
	return !is_named(n, "require") || rule_require(p, n);
}
