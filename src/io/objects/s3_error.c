/* s3_error.c - turns a failed call into its cause and its remedy. Servers differ in their error codes. */
#include "s3_call.h"

#include <stdlib.h>
#include <time.h>

#include "clock.h"

#define S3_CLOCK_SKEW_MAX_S 900
#define S3_MESSAGE_LENGTH_MAX 120

static bool has_s3_code(const struct s3_call *c, const char *codes)
{
	return c->document.code.n > 0 && bytes_has_word(bytes_of(codes), c->document.code);
}

/* The part of the server's TEXT that a fault may quote. fault_set() replaces only the control characters of ASCII. */
static struct bytes quotable_s3_text(struct bytes text, const struct s3_settings *s)
{
	if (!bytes_is_ascii(text) ||
	    (s->session_token != NULL && bytes_search(text, bytes_of(s->session_token)) < text.n))
		return BYTES_NONE;
	return bytes_sub(text, 0, S3_MESSAGE_LENGTH_MAX);
}

static bool explain_missing_response(const struct http_response *r, const struct s3_settings *s, struct fault *why)
{
	switch (r->result) {
	case HTTP_UNTRUSTED:
		return fault_set(
			why, FAULT_OPERATOR,
			"the S3 server's certificate is not trusted (%s); check %ss3_ca_file and the server's name",
			r->detail, s->key_prefix);
	case HTTP_NOT_SENT:
		return fault_set(why, FAULT_TRANSIENT, "the S3 server is unreachable: %s", r->detail);
	case HTTP_TIMED_OUT:
		return fault_set(
			why, FAULT_TRANSIENT,
			"the request timed out: the S3 server did not respond within s3_timeout_s, or is slower than %d KiB/s",
			S3_MIN_BYTES_PER_S / 1024);
	case HTTP_CANCELLED:
		return fault_set(why, FAULT_TRANSIENT, "%s", r->detail);
	case HTTP_TOO_LARGE:
		return fault_set(why, FAULT_LIMIT, "the S3 server's response is too large");
	default:
		return fault_set(why, FAULT_TRANSIENT, "the connection to the S3 server failed: %s", r->detail);
	}
}

/* By how many seconds this host is ahead of the server; 0 if that is unknown. */
static long long s3_clock_skew(const struct s3_call *c)
{
	char *date = bytes_to_str(s3_call_field(c, "Date"));
	struct tm time = { 0 };
	const bool is_known = strptime(date, "%a, %d %b %Y %H:%M:%S", &time) != NULL;

	free(date);
	return is_known ? clock_wall_s() - timegm(&time) : 0;
}

bool s3_error_is_full(const struct s3_call *c)
{
	const struct bytes message = c->document.message;

	return c->response.status == 507 || has_s3_code(c, "QuotaExceeded XMinioAdminBucketQuotaExceeded") ||
	       (c->response.status == 403 && bytes_search_lower(message, BYTES_LIT("quota")) < message.n);
}

/* NULL: the cause is not known. */
static const char *s3_refusal_cause(struct s3_call *c, const struct s3_settings *s)
{
	const struct bytes region = quotable_s3_text(c->document.region.n > 0 ? c->document.region
	                                                                      : s3_call_field(c, "x-amz-bucket-region"),
	                                             s);
	const char *keys = s->credentials_prefix;
	const long status = c->response.status;
	const long long skew = s3_clock_skew(c);

	if (has_s3_code(c, "NoSuchBucket"))
		return "the bucket does not exist; create it, or correct its name";
	if (has_s3_code(c, "ExpiredToken TokenRefreshRequired"))
		return arena_printf(
			&c->arena,
			"the credentials have expired; replace %ss3_access_key, %ss3_secret_key and %ss3_session_token",
			keys, keys, keys);
	if (has_s3_code(c, "InvalidAccessKeyId"))
		return arena_printf(&c->arena, "the credentials were rejected; check %ss3_access_key", keys);
	if (has_s3_code(c, "SignatureDoesNotMatch"))
		return arena_printf(&c->arena, "the credentials were rejected; check %ss3_secret_key", keys);
	if (has_s3_code(c, "InvalidToken"))
		return arena_printf(&c->arena, "the credentials were rejected; check %ss3_session_token", keys);
	if (s3_error_is_full(c))
		return "the bucket is full; add space, or raise its quota";
	if (has_s3_code(c, "InvalidObjectState"))
		return "the object is in an offline storage class; restore it, and remove the lifecycle rule";
	if (has_s3_code(c, "RequestTimeTooSkewed") && skew == 0)
		return "this host's clock differs from the S3 server's; synchronize both";
	if (has_s3_code(c, "RequestTimeTooSkewed") ||
	    ((status == 400 || status == 403) && llabs(skew) > S3_CLOCK_SKEW_MAX_S))
		return arena_printf(&c->arena, "this host's clock is %lld seconds %s the S3 server's; synchronize both",
		                    llabs(skew), skew > 0 ? "ahead of" : "behind");
	if (status / 100 == 3 ||
	    has_s3_code(c, "AuthorizationHeaderMalformed IllegalLocationConstraintException InvalidRegion"))
		return region.n > 0 && !bytes_equal_str(region, s->region)
		               ? arena_printf(&c->arena, "the bucket is in the region %.*s; set %ss3_region",
		                              BYTES_FMT(region), s->key_prefix)
		               : arena_printf(&c->arena,
		                              "the region or the server is wrong; check %ss3_region and %ss3_endpoint",
		                              s->key_prefix, s->endpoint_prefix);
	if (status == 401 || status == 403)
		return arena_printf(
			&c->arena,
			"access is denied; the credentials in %ss3_access_key must be allowed to list, read, write and delete",
			keys);
	return NULL;
}

static bool is_transient_s3_error(const struct s3_call *c)
{
	const long status = c->response.status;

	return (status >= 500 && status != 501) || status == 408 || status == 429 ||
	       has_s3_code(c, "InternalError ServiceUnavailable SlowDown RequestTimeout OperationAborted "
	                      "ConditionalRequestConflict BadDigest XAmzContentSHA256Mismatch IncompleteBody");
}

/* The status, with the server's own code and message. */
static const char *s3_error_details(struct s3_call *c, const struct s3_settings *s)
{
	const struct bytes code = quotable_s3_text(c->document.code, s);
	const struct bytes message = quotable_s3_text(c->document.message, s);
	const char *text = arena_printf(&c->arena, "HTTP %ld", c->response.status);

	if (code.n > 0)
		text = arena_printf(&c->arena, "%s %.*s", text, BYTES_FMT(code));
	return message.n > 0 ? arena_printf(&c->arena, "%s: %.*s", text, BYTES_FMT(message)) : text;
}

bool s3_error_explain(struct s3_call *c, const struct s3_settings *s, struct fault *why)
{
	const char *cause, *details;

	if (c->response.result != HTTP_ANSWERED)
		return explain_missing_response(&c->response, s, why);
	cause = s3_refusal_cause(c, s);
	details = s3_error_details(c, s);
	if (cause != NULL)
		return fault_set(why, FAULT_OPERATOR, "%s (%s)", cause, details);
	if (is_transient_s3_error(c))
		return fault_set(why, FAULT_TRANSIENT, "the S3 server is failing, overloaded or out of space (%s)",
		                 details);
	if (c->document.code.n == 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "the server does not respond like an S3 server; check %ss3_endpoint (%s)",
		                 s->endpoint_prefix, details);
	return fault_set(why, FAULT_OPERATOR, "the S3 server refused a %s request (%s)", c->method, details);
}
