"""Facilities that have one implementation (docs/internals/architecture.md, "One of each mechanism")."""
import re

import pytest

from project import c_files, code_of, fail_on, line_of, read, tracked

# What is matched in code under src/; the paths (or beginnings of paths) that may use it; and what others use instead.
RULES = {
    "threads": (r"\b(pthread_create|thrd_create|uv_thread_create\w*|pthread_setname_np)\b", ["src/base/thread.c"], "thread_start()"),
    "priorities": (r"\b(setpriority|SYS_ioprio_set)\b", ["src/base/thread.c"], "thread_set_priority()"),
    "programs": (r"\bposix_spawnp?\b", ["src/base/process.c"], "process_start()"),
    "imap-logins": (r"\bimap_login_line\b", ["src/daemon/peer/imap_login.", "src/frontend/imap/fe_imap_link.c"], "own_link.h or imap_peer.h"),
    "curl-handles": (r"\bcurl_(easy_init|easy_duphandle|easy_reset|multi_init|global_init)(?=\s*\()", ["src/io/client/client_curl.c"], "client_curl_new()"),
    "curl": (r"\bcurl_\w+(?=\s*\()|<curl/", ["src/io/client/"], "http_client.h or client_stream.h"),
    # The frontend's two operations look for the literal inside a response that is already complete.
    "imap-framing": (r"\bimap_response_segment\b",
                     ["src/protocol/imap/", "src/io/client/imap_client.c", "src/frontend/imap/operations/"], "imap_reader.h"),
    # Only the code that maintains a copy, waits for it, or reports on it may ask for its state.
    "registry-state": (r"\bregistry_is_(complete|current|loading|stuck|behind)\b",
                       ["src/access/registry/", "src/daemon/peer/registry_sync.c", "src/frontend/locations/locations_interim.c",
                        "src/daemon/role/role_facts.c", "src/backend/core/backend_ready.c",
                        "src/backend/accounts/", "src/access/login/login_fetch.c", "src/frontend/web/fe_api.c",
                        "src/backend/call/call.c"],
                       "registry_certainty() or registry_can_update()"),
}


@pytest.fixture(scope="module")
def sources():
    return {name: read(name) for name in c_files("src")}


@pytest.mark.parametrize("rule", RULES)
def test_a_facility_has_one_home(sources, rule):
    pattern, homes, instead = RULES[rule]
    uses = [(name, line_of(code, m.start()), m[0]) for name, text in sources.items() if re.search(pattern, text)
            for code in [code_of(text)] for m in re.finditer(pattern, code)]
    assert any(name.startswith(homes[0]) for name, _, _ in uses), f"{homes[0]} no longer matches the rule"
    fail_on([f"{name}:{line}: {word} belongs in {homes[0]}; use {instead}" for name, line, word in uses if not name.startswith(tuple(homes))])


# What is matched in C sources, including their strings; a pattern for their paths below src/; how many may have it; and what others use.
LIMITS = {
    "waits": (r"\bsem_wait\(", "", 0, "completion.h"),
    "backend-threads": (r"\bthread_start\(", "backend/", 3, "task.h"),
    "backend-work": (r"\bloop_work\(", "backend/", 9, "task.h"),
    "member-requests": (r"\bstruct member_request\b", "backend/", 14, "task_commit()"),
    # A search from id 0 only asks whether there is any mailbox.
    "walks": (r"\bstore_view_(names(_from)?\([^,]+, BYTES_NONE|next_(mailbox|with_attributes)\([^,]+, [^0])", "backend/(?!imap/|background/mailbox_survey)", 5, "mailbox_walk.h"),
    "registry-updates": (r"\bregistry_update\(", "", 11, "a job of runner.h, unless the update belongs to one request"),
    "unchecked-updates": (r"\bregistry_update\([^,;]+,\s*NULL\b", "", 0, "runner_update()"),
    "runners": (r'\.background\.delayed"|json_key\(\w+, "delayed_jobs"', "", 1, "runner.h"),
    "job-outcomes": (r'"outbox\.job\.deferred"', "", 1, "the outbox's function for outcomes"),
    "texts-of-faults": (r"\b(strstr|strn?cmp|bytes_search\w*)\([^;]*(\.|->)what\b", "(cli|api)/", 0, "the fault's code"),
    "admin-sessions": (r"\bimap_admin_new\(", "(cli/(?!remote/)|api/)", 2, "masters.h"),
    "calls": (r"XJMAP CALL", "(?!protocol/call/)", 0, "call_wire.h"),
    "http-servers": (r'"HTTP/1\.[01] (%|\d{3} )', "", 1, "daemon/http_server/"),
}


@pytest.mark.parametrize("rule", LIMITS)
def test_a_mechanism_is_not_copied(sources, rule):
    pattern, paths, limit, instead = LIMITS[rule]
    users = [name for name, text in sources.items() if name.endswith(".c") and re.match("src/" + paths, name)
             and re.search(pattern, text) and re.search(pattern, code_of(text, keep_strings=True))]
    assert len(users) <= limit, f"at most {limit} files may match {pattern}; use {instead}"


def test_the_frontend_has_one_link_to_backends(sources):
    pattern = r"\b(conn_dial|conn_start_tls_client|sasl_client_new|peer_link_may_login|peer_link_failed|locations_is_gone)\b"
    uses = [(name, line_of(code, m.start()), m[0]) for name, text in sources.items() if re.match(r"src/frontend/(?!locations/|outcomes/fe_knock)", name)
            for code in [code_of(text)] for m in re.finditer(pattern, code)]
    assert any(name == "src/frontend/link/fe_link.c" for name, _, _ in uses), "the link no longer matches the rule"
    fail_on([f"{name}:{line}: {word} belongs in the link; use fe_link.h" for name, line, word in uses if not name.startswith("src/frontend/link/")])


def test_every_http_request_names_roost(sources):
    """SOGo, for one, hides calendars from a request without User-Agent. The handles of client_curl_new() send that field."""
    requests = [(name, line_of(text, m.start()), m[0]) for name, text in sources.items() for m in re.finditer(r' HTTP/1\.[01]\\r\\n.*?\\r\\n\\r\\n', text, re.S)]
    assert requests, "no request matches the rule"
    fail_on([f"{name}:{line}: send roost_user_agent, or use http_client.h" for name, line, head in requests if "User-Agent: %s" not in head])
    for name in tracked("src/*.php", "src/*.lua"):
        text = read(name)
        assert len(re.findall(r"\['http' =>|curl_init\(|http\.request\b", text)) <= len(re.findall(r"(?i)user.agent\W+roost", text)), name
