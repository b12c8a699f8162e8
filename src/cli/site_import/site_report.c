/* site_report.c - prints the report of `roost import-site`. The lines that need the operator come last. */
#include "printer.h"
#include "site_import.h"

struct report_line {
	const char *outcome; /* in JSON */
	const char *label;   /* in the text */
	const char *place, *subject, *detail;
};

static const char *const site_outcome_names[SITE_OUTCOMES] = { "added", "changed", "removed", "unchanged",
	                                                       "kept",  "failed",  "note" };

static const struct table_column report_columns[] = {
	{ .key = "outcome" }, { .key = "place" }, { .key = "subject" }, { .key = "detail" }, { 0 }
};

void site_report_begin(struct site_import *run)
{
	printer_list(run->args->out, "items", report_columns);
}

/* A fault replaces the control characters, which a source may contain. */
static const char *printable_part(struct site_import *run, const char *text, const char *separator)
{
	struct fault safe;

	(void)fault_set(&safe, FAULT_CLIENT, "%s", text);
	return text[0] == '\0' ? "" : arena_printf(run->arena, "%s%s", separator, safe.what);
}

static struct report_line *new_report_line(struct site_import *run, const char *place, const char *subject,
                                           struct buffer *detail)
{
	struct report_line *line = arena_alloc(run->arena, sizeof(*line));

	*line = (struct report_line){ .place = place,
		                      .subject = subject,
		                      .detail = arena_adopt_str(run->arena, detail) };
	return line;
}

static void print_report_row(struct site_import *run, const struct report_line *line)
{
	PRINTER_ROW(run->args->out, cell_str(line->outcome), cell_optional(bytes_of(line->place)),
	            cell_str(line->subject), cell_optional(bytes_of(line->detail)));
}

static void print_report_text(struct site_import *run, const struct report_line *line)
{
	printer_text(run->args->out, "%-7s%s%s%s\n", line->label, printable_part(run, line->place, " "),
	             printable_part(run, line->subject, line->place[0] != '\0' ? ": " : " "),
	             printable_part(run, line->detail, ": "));
}

void site_report(struct site_import *run, enum site_outcome outcome, const char *place, const char *subject,
                 const char *format, ...)
{
	struct buffer detail = { 0 };
	struct report_line *line;
	va_list ap;

	run->counts[outcome]++;
	if (outcome == SITE_UNCHANGED)
		return;
	va_start(ap, format);
	buffer_vaddf(&detail, format, ap);
	va_end(ap);
	line = new_report_line(run, place, subject, &detail);
	line->outcome = site_outcome_names[outcome];
	line->label = outcome == SITE_FAILED ? "FAILED" : line->outcome;
	print_report_row(run, line);
	if (outcome == SITE_FAILED)
		site_list_add(run, &run->failures, line);
	else
		print_report_text(run, line);
}

void site_decide(struct site_import *run, enum site_decision_kind kind, const char *place, const char *subject,
                 const char *format, ...)
{
	struct buffer detail = { 0 };
	struct report_line *line;
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&detail, format, ap);
	va_end(ap);
	line = new_report_line(run, place, subject, &detail);
	line->outcome = kind == SITE_DIFFERS ? "differs" : "check";
	line->label = kind == SITE_DIFFERS ? "DIFFERS" : "CHECK";
	site_list_add(run, &run->decisions, line);
}

void site_report_failures(struct site_import *run)
{
	for (size_t i = 0; i < run->failures.count; i++)
		print_report_text(run, run->failures.at[i]);
}

static void print_outside_domains(struct site_import *run)
{
	static const struct table_column columns[] = { { .key = "domain" }, { 0 } };
	const struct virtual_words *domains = &run->outside_domains;
	struct printer *out = run->args->out;

	printer_list(out, "outside_domains", columns);
	if (domains->count > 0)
		printer_text(out, "Mail is forwarded to these outside domains:\n");
	for (size_t i = 0; i < domains->count; i++) {
		PRINTER_ROW(out, cell_str(domains->at[i]));
		printer_text(out, "%s\n", printable_part(run, domains->at[i], "    "));
	}
}

static void print_decisions(struct site_import *run)
{
	printer_list(run->args->out, "decisions", report_columns);
	if (run->failures.count + run->decisions.count > 0)
		printer_text(run->args->out, "\nTo decide:\n");
	site_report_failures(run);
	for (size_t i = 0; i < run->decisions.count; i++) {
		print_report_row(run, run->decisions.at[i]);
		print_report_text(run, run->decisions.at[i]);
	}
}

void site_report_end(struct site_import *run)
{
	for (enum site_outcome i = 0; i <= SITE_FAILED; i++) {
		printer_field(run->args->out, site_outcome_names[i], cell_number(run->counts[i]));
		printer_text(run->args->out, "%zu %s%s", run->counts[i], site_outcome_names[i],
		             i < SITE_FAILED ? ", " : "\n");
	}
	if (run->is_dry_run)
		printer_text(run->args->out, "This was a dry run, so nothing was changed.\n");
	printer_field(run->args->out, "compared", cell_number(run->compared_count));
	if (run->compared_count > 0)
		printer_text(run->args->out,
		             "Old addresses whose next message was compared with Postfix's rules: %zu\n",
		             run->compared_count);
	print_outside_domains(run);
	print_decisions(run);
}
