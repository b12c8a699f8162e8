/* event_post.c - one POST, by libcurl's multi interface so that it can be given up at any time, and what its answer
 * means. A URL may be a secret, and an answer may echo one: faults have libcurl's fixed texts and the status only. */
#include "events_private.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "net_address.h"
#include "version.h"

#define ANSWER_KEPT_BYTES 65536
#define RETRY_AFTER_MAX_S 300
#define END_LOOK_MS 50

struct event_post {
	CURLM *multi; /* NULL: libcurl could not start */
};

static bool url_part_is(CURLU *u, CURLUPart part, const char *text)
{
	char *found = NULL;
	bool is = curl_url_get(u, part, &found, 0) == CURLUE_OK && (text == NULL || strcmp(found, text) == 0);

	curl_free(found);
	return is;
}

bool event_post_check_url(const char *url, bool *is_private_r, struct fault *why)
{
	CURLU *u = curl_url();
	char *host = NULL;
	bool ok = curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK &&
	          curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK;
	bool is_tls = ok && url_part_is(u, CURLUPART_SCHEME, "https");

	*is_private_r = is_tls || (ok && net_address_is_loopback(bytes_of(host)));
	if (!ok || (!is_tls && !url_part_is(u, CURLUPART_SCHEME, "http")))
		ok = fault_set(why, FAULT_OPERATOR, "is not a URL of the form http[s]://HOST[:PORT]/PATH");
	else if (!*is_private_r && url_part_is(u, CURLUPART_USER, NULL))
		ok = fault_set(why, FAULT_OPERATOR, "its password would cross the network in the clear: use https");
	curl_free(host);
	curl_url_cleanup(u);
	return ok;
}

struct event_post *event_post_new(void)
{
	struct event_post *p = must_calloc(1, sizeof(*p));

	if (curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
		p->multi = curl_multi_init();
	return p;
}

void event_post_free(struct event_post **p)
{
	(void)curl_multi_cleanup((*p)->multi);
	free(*p);
	*p = NULL;
}

static size_t keep_answer(char *p, size_t size, size_t n, void *arg)
{
	struct buffer *answer = arg;

	buffer_add(answer, bytes_sub(bytes_make(p, size * n), 0, ANSWER_KEPT_BYTES - answer->n));
	return size * n;
}

static struct curl_slist *with_header(struct curl_slist *headers, const char *start, const char *value)
{
	char *line = must_printf("%s%s", start, value);

	headers = curl_slist_append(headers, line);
	free(line);
	return headers;
}

static struct curl_slist *headers_for(const struct event_receiver *to)
{
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");

	headers = curl_slist_append(headers, "Expect:");
	headers = with_header(headers, "User-Agent: roost/", roost_version);
	return to->authorization != NULL ? with_header(headers, "Authorization: ", to->authorization) : headers;
}

static void prepare_post(CURL *c, const struct event_receiver *to, struct bytes body, struct buffer *answer)
{
	(void)curl_easy_setopt(c, CURLOPT_URL, to->url);
	(void)curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(c, CURLOPT_NOPROXY, "*");
	(void)curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
	(void)curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	(void)curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)to->timeout_ms);
	(void)curl_easy_setopt(c, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.n);
	(void)curl_easy_setopt(c, CURLOPT_POSTFIELDS, body.p);
	(void)curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, keep_answer);
	(void)curl_easy_setopt(c, CURLOPT_WRITEDATA, answer);
#if LIBCURL_VERSION_NUM >= 0x075700
	(void)curl_easy_setopt(c, CURLOPT_QUICK_EXIT, 1L);       /* do not wait for a silent name server */
	(void)curl_easy_setopt(c, CURLOPT_CA_CACHE_TIMEOUT, 0L); /* the file may have been replaced */
#endif
	if (to->ca_file != NULL) {
		(void)curl_easy_setopt(c, CURLOPT_CAINFO, to->ca_file);
		(void)curl_easy_setopt(c, CURLOPT_CAPATH, NULL);
	}
}

static CURLcode perform_until(CURLM *multi, CURL *c, const _Atomic uint64_t *end_ms)
{
	const CURLMsg *done;
	CURLcode rc;
	int count;

	if (curl_multi_add_handle(multi, c) != CURLM_OK)
		return CURLE_FAILED_INIT;
	while (curl_multi_perform(multi, &count) == CURLM_OK && count > 0 && clock_mono_ms() < *end_ms)
		(void)curl_multi_poll(multi, NULL, 0, END_LOOK_MS, NULL);
	done = curl_multi_info_read(multi, &count);
	rc = done != NULL ? done->data.result : CURLE_OPERATION_TIMEDOUT;
	(void)curl_multi_remove_handle(multi, c);
	return rc;
}

/* OTLP's partial success. Its JSON has 64-bit numbers as strings or as numbers. */
static uint64_t rejected_records(struct bytes answer)
{
	json_t *all = json_loadb((const char *)answer.p, answer.n, 0, NULL);
	const json_t *value = json_object_get(json_object_get(all, "partialSuccess"), "rejectedLogRecords");
	uint64_t count;

	if (!bytes_to_u64(bytes_of(json_string_value(value)), UINT64_MAX, &count))
		count = json_integer_value(value) > 0 ? (uint64_t)json_integer_value(value) : 0;
	json_decref(all);
	return count;
}

/* OTLP lists what may be repeated. For a webhook it is all that does not blame the events themselves. */
static bool may_repeat(enum event_form form, long status)
{
	if (form == EVENT_OTLP)
		return status == 429 || (status >= 502 && status <= 504);
	return status != 400 && status != 413 && status != 422;
}

static void judge_answer(CURL *c, enum event_form form, struct bytes text, struct event_answer *a)
{
	curl_off_t after_s = 0;
	long status = 0;

	(void)curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &status);
	if (status / 100 == 2) {
		a->result = EVENT_TAKEN;
		a->rejected = form == EVENT_OTLP ? rejected_records(text) : 0;
		return;
	}
	a->result = may_repeat(form, status) ? EVENT_TRY_AGAIN : EVENT_REFUSED;
	(void)fault_set(&a->why, FAULT_TRANSIENT, "HTTP %ld", status);
	if (curl_easy_getinfo(c, CURLINFO_RETRY_AFTER, &after_s) == CURLE_OK && after_s > 0)
		a->pause_ms = (uint64_t)(after_s < RETRY_AFTER_MAX_S ? after_s : RETRY_AFTER_MAX_S) * 1000;
}

struct event_answer event_post(struct event_post *p, const struct event_receiver *to, struct bytes body,
                               const _Atomic uint64_t *end_ms)
{
	struct event_answer a = { .result = EVENT_TRY_AGAIN };
	struct curl_slist *headers = headers_for(to);
	struct buffer text = { 0 };
	CURL *c = curl_easy_init();
	CURLcode rc;

	prepare_post(c, to, body, &text);
	(void)curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
	rc = perform_until(p->multi, c, end_ms);
	if (rc == CURLE_OK)
		judge_answer(c, to->form, buffer_bytes(&text), &a);
	else
		(void)fault_set(&a.why, FAULT_TRANSIENT, "%s%s", curl_easy_strerror(rc),
		                rc == CURLE_PEER_FAILED_VERIFICATION ? ": check events_ca_file and the host's name"
		                                                     : "");
	curl_easy_cleanup(c);
	curl_slist_free_all(headers);
	buffer_fini(&text);
	return a;
}
