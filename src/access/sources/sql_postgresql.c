/* sql_postgresql.c - the client for PostgreSQL. libpq has no timeout for a query, so its socket is polled here. */
#include <errno.h>
#include <libpq-fe.h>
#include <poll.h>
#include <string.h>

#include "clock.h"
#include "library.h"
#include "sql_client.h"

#define TEXT_OID 25

/* clang-format off */
#define PQ_FUNCTIONS(F) \
	F(PQclear) F(PQconnectdbParams) F(PQconsumeInput) F(PQerrorMessage) F(PQfinish) F(PQflush) F(PQfname) \
	F(PQgetResult) F(PQgetlength) F(PQgetvalue) F(PQisBusy) F(PQnfields) F(PQresultErrorField) F(PQresultStatus) \
	F(PQsendQueryParams) F(PQsetNoticeProcessor) F(PQsetSingleRowMode) F(PQsetnonblocking) F(PQsocket) F(PQstatus)
/* clang-format on */
#define PQ_SYMBOL(name) { #name, &pq.name },

static struct {
	PQ_FUNCTIONS(LIBRARY_POINTER)
} pq;

static bool load_libpq(struct fault *why)
{
	static const struct library_symbol symbols[] = { PQ_FUNCTIONS(PQ_SYMBOL){ 0 } };
	static struct library library = { .file = "libpq.so.5", .package = "libpq5", .symbols = symbols };

	return library_load(&library, why);
}

static bool fail_connection(PGconn *db, struct fault *why)
{
	const char *message = pq.PQerrorMessage(db);

	return fault_set(why, FAULT_TRANSIENT, "%.*s", (int)strcspn(message, "\n"), message);
}

/* libpq would print it on standard error. */
static void ignore_notice(void *arg, const char *message)
{
	(void)arg, (void)message;
}

static void *connect_postgresql(const struct config *c, struct fault *why)
{
	static const char *const keywords[] = { "host",
		                                "port",
		                                "dbname",
		                                "user",
		                                "password",
		                                "sslrootcert",
		                                "sslmode",
		                                "connect_timeout",
		                                "client_encoding",
		                                "application_name",
		                                NULL };
	const char *ca = config_string(c, "account_sql_ca_file");
	const unsigned port = (unsigned)config_number(c, "account_sql_port");
	struct arena a = { 0 };
	const char *const values[] = { config_string(c, "account_sql_host"),
		                       port == 0 ? NULL : arena_printf(&a, "%u", port),
		                       config_string(c, "account_sql_database"),
		                       config_string(c, "account_sql_user"),
		                       config_string(c, "account_sql_password"),
		                       ca,
		                       ca == NULL ? "prefer" : "verify-full",
		                       arena_printf(&a, "%u", (unsigned)config_number(c, "account_sql_timeout")),
		                       "UTF8",
		                       "roost",
		                       NULL };
	PGconn *db = pq.PQconnectdbParams(keywords, values, 0);

	arena_fini(&a);
	if (pq.PQstatus(db) != CONNECTION_OK || pq.PQsetnonblocking(db, 1) != 0) {
		(void)fail_connection(db, why);
		pq.PQfinish(db);
		return NULL;
	}
	(void)pq.PQsetNoticeProcessor(db, ignore_notice, NULL);
	return db;
}

static void close_postgresql(void *db)
{
	pq.PQfinish(db);
}

/* Wait until PQgetResult() does not block. */
static bool await_result(PGconn *db, uint64_t deadline_ms, struct fault *why)
{
	int unsent;

	while ((unsent = pq.PQflush(db)) != 0 || pq.PQisBusy(db)) {
		struct pollfd p = { .fd = pq.PQsocket(db), .events = unsent > 0 ? POLLIN | POLLOUT : POLLIN };
		const uint64_t now = clock_mono_ms();

		if (now >= deadline_ms)
			return fault_set(why, FAULT_TRANSIENT, "no answer within account_sql_timeout");
		if (unsent < 0 || (poll(&p, 1, (int)(deadline_ms - now)) < 0 && errno != EINTR) ||
		    !pq.PQconsumeInput(db))
			return fail_connection(db, why);
	}
	return true;
}

static bool copy_pq_row(const PGresult *row, struct sql_result *r, struct fault *why)
{
	for (int i = 0; r->row_count == 0 && i < pq.PQnfields(row); i++) {
		if (!sql_result_add_column(r, pq.PQfname(row, i), why))
			return false;
	}
	if (!sql_result_add_row(r, why))
		return false;
	for (size_t i = 0; i < r->column_count; i++) {
		const size_t n = (size_t)pq.PQgetlength(row, 0, (int)i);
		uint8_t *room = sql_result_add_value(r, i, n, why);

		if (room == NULL)
			return false;
		memcpy(room, pq.PQgetvalue(row, 0, (int)i), n);
	}
	return true;
}

static bool take_pq_result(PGconn *db, const PGresult *part, const struct sql_statement *s, struct sql_result *r,
                           struct fault *why)
{
	const char *state = pq.PQresultErrorField(part, PG_DIAG_SQLSTATE);

	if (pq.PQresultStatus(part) == PGRES_SINGLE_TUPLE)
		return copy_pq_row(part, r, why);
	if (pq.PQresultStatus(part) == PGRES_TUPLES_OK)
		return true;
	if (pq.PQresultStatus(part) != PGRES_FATAL_ERROR)
		return fault_set(why, FAULT_OPERATOR, "the statement is not a query");
	/* Class 08 is a connection error, and 57P a shutdown. 08P01 also reports a wrong number of parameters. */
	if (state == NULL || (strncmp(state, "08", 2) == 0 && strcmp(state, "08P01") != 0) ||
	    strncmp(state, "57P", 3) == 0)
		return fail_connection(db, why);
	/* The database's encoding lacks a character of the name, so no row has that name. */
	return (strcmp(state, "22P05") == 0 && r->row_count == 0 && !sql_parameters_are_ascii(s)) ||
	       fault_set(why, FAULT_OPERATOR, "%s", pq.PQresultErrorField(part, PG_DIAG_MESSAGE_PRIMARY));
}

static bool run_postgresql(void *db, const struct config *c, const struct sql_statement *s, struct sql_result *r,
                           struct fault *why)
{
	const uint64_t deadline_ms = clock_mono_ms() + config_number(c, "account_sql_timeout") * 1000;
	Oid types[SQL_MAX_PARAMETERS];
	PGresult *part;
	bool ok = true;

	for (size_t i = 0; i < SQL_MAX_PARAMETERS; i++)
		types[i] = TEXT_OID;
	if (!pq.PQsendQueryParams(db, s->text, (int)s->count, types, s->parameters, NULL, NULL, 0) ||
	    !pq.PQsetSingleRowMode(db))
		return fail_connection(db, why);
	while (ok && (ok = await_result(db, deadline_ms, why)) && (part = pq.PQgetResult(db)) != NULL) {
		ok = take_pq_result(db, part, s, r, why);
		pq.PQclear(part);
	}
	return ok;
}

const struct sql_client sql_postgresql = {
	.has_numbered_markers = true,
	.load = load_libpq,
	.connect = connect_postgresql,
	.run = run_postgresql,
	.close = close_postgresql,
};
