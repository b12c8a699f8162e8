/* sql_template.c - quotes are tracked only to reject '%u', which other mail servers require and which would never
 * match here. No value ever becomes a part of the text. */
#include "sql_template.h"

#include <string.h>

#include "buffer.h"

static bool is_placeholder(const char *p)
{
	return p[0] == '%' && p[1] != '\0' && strchr("uUd", p[1]) != NULL;
}

static struct bytes part_of_name(char letter, struct bytes name)
{
	const size_t at = bytes_rfind(name, '@');

	return letter == 'u' ? name : letter == 'U' ? bytes_sub(name, 0, at) : bytes_from(name, at + 1);
}

static bool translate_query(struct arena *a, const char *query, bool is_numbered, struct bytes name,
                            struct sql_statement *s, struct buffer *text, struct fault *why)
{
	char quote = '\0';

	for (const char *p = query; *p != '\0'; p++) {
		if (is_placeholder(p)) {
			if (quote != '\0')
				return fault_set(why, FAULT_OPERATOR,
				                 "write %.2s without quotes: it is sent as a parameter", p);
			if (s->count == SQL_MAX_PARAMETERS)
				return fault_set(why, FAULT_OPERATOR, "more than %d placeholders", SQL_MAX_PARAMETERS);
			s->parameters[s->count++] = arena_str(a, part_of_name(*++p, name));
			if (is_numbered)
				buffer_addf(text, "$%u", s->count);
			else
				buffer_add_u8(text, '?');
			continue;
		}
		if (p[0] == '%' && p[1] == '%')
			p++;
		else if (*p == '%' && quote == '\0')
			return fault_set(why, FAULT_OPERATOR,
			                 "unknown placeholder %.2s: use %%u, %%U, %%d, or %%%% for a percent sign", p);
		else if (*p == quote)
			quote = '\0';
		else if (quote == '\0' && strchr("'\"`", *p) != NULL)
			quote = *p;
		buffer_add_u8(text, (uint8_t)*p);
	}
	return s->count > 0 || fault_set(why, FAULT_OPERATOR, "the query needs a placeholder: %%u, %%U or %%d");
}

bool sql_template_expand(struct arena *a, const char *query, bool is_numbered, struct bytes name,
                         struct sql_statement *s, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok;

	*s = (struct sql_statement){ 0 };
	ok = translate_query(a, query, is_numbered, name, s, &text, why);
	s->text = arena_adopt_str(a, &text);
	return ok;
}
