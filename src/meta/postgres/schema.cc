#include "meta/postgres/schema.h"

#include "base/try.h"

namespace lakestream::postgres {
namespace {

constexpr std::string_view kTables = R"sql(
do $$ begin if to_regnamespace('@') is null then create schema @; end if; end $$;

create table @.records (
  key bytea primary key, value bytea not null, version int8 not null, created_ms int8 not null, session int8, hint bytea
) with (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = off);
create index on @.records (session) where session is not null;

-- Rows with negative IDs are write tokens.
create table @.sessions (
  id int8 primary key, timeout interval not null, expires timestamptz not null, process int8 not null,
  writes int8 not null default 0
) with (fillfactor = 50, vacuum_truncate = off);

create sequence @.versions cache 1;
create sequence @.changes;

-- Changes with a promotion or a recovery, and when a dump is loaded.
create function @.history() returns text language sql as $$
  select left(pg_walfile_name(pg_current_wal_lsn()), 8) || ':' || '@.records'::regclass::oid
$$;

create table @.store (layout int8 not null, generation int8 not null, history text not null, synchronous bool not null);
insert into @.store values (1, extract(epoch from clock_timestamp()) * 1e6, @.history(),
  current_setting('synchronous_standby_names') <> '');
)sql";

constexpr std::string_view kSessionFunctions = R"sql(
create function @.may_continue(p_store @.store, p_trust int8) returns bool language plpgsql as $$
declare v_history text := @.history();
begin
  return p_store.history = v_history or (p_trust = 1 and p_store.synchronous
    and substr(p_store.history, 9) = substr(v_history, 9) and p_store.history < v_history collate "C");
end $$;

create function @.check_store(p_generation int8, p_trust int8) returns void language plpgsql as $$
declare
  v_store @.store;
  v_synchronous bool := current_setting('synchronous_standby_names') <> '';
begin
  select * into strict v_store from @.store;
  if v_store.generation <> p_generation then raise using errcode = 'LS002'; end if;
  if v_store.history = @.history() and v_store.synchronous = v_synchronous then return; end if;
  if not @.may_continue(v_store, p_trust) then raise using errcode = 'LS003'; end if;
  update @.store set history = @.history(), synchronous = v_synchronous where history = v_store.history;
end $$;

-- Every statement after a lock must take a new snapshot, and every commit must be durable.
create procedure @.prepare() language plpgsql as $$
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    commit;
    set transaction isolation level read committed;
  end if;
  if current_setting('synchronous_commit') in ('off', 'local') then set local synchronous_commit = on; end if;
  set local client_min_messages = warning;
  set local lock_timeout = '5s';
end $$;

-- Runs after the commit, because NOTIFY would make all commits of the server wait for each other.
create function @.announce(p_hints bytea) returns void language plpgsql as $$
begin
  set local synchronous_commit = off;
  perform nextval('@.changes');
  if pg_notification_queue_usage() < 0.5 then perform pg_notify(btrim('@', '"'), convert_from(p_hints, 'SQL_ASCII')); end if;
end $$;

-- Losing a token only makes the next write fail, so this does not wait for the disk or a standby.
create function @.open_token(p_id int8) returns void language plpgsql as $$
begin
  set local synchronous_commit = off;
  insert into @.sessions values (p_id, '10 minutes', clock_timestamp() + '10 minutes', 0);
end $$;

-- Ends the given sessions or, if there are none, the expired ones. Waits for the writes that depend on them.
create procedure @.end_sessions(p_ids int8[]) language plpgsql as $$
declare
  v_ended int8[];
  v_hints bytea;
begin
  call @.prepare();
  select array_agg(id) into v_ended from (
    select id from @.sessions where id = any(p_ids) or (cardinality(p_ids) = 0 and expires < clock_timestamp())
    order by id for update) s;
  delete from @.sessions where id = any(v_ended);
  set local enable_seqscan = off;
  if exists (select from @.records where session = any(v_ended)) then
    perform pg_advisory_xact_lock('@.records'::regclass::oid::int4, s) from generate_series(0, 255) s;
    with gone as (delete from @.records where session = any(v_ended) returning hint)
    select string_agg(distinct hint, '') into v_hints from gone;
  end if;
  commit;
  if v_hints is not null then
    perform @.announce(case when length(v_hints) < 7500 then '--------'::bytea || v_hints else '' end);
  end if;
end $$;

create procedure @.heartbeat(p_generation int8, p_trust int8, p_ids int8[],
  inout renewed bytea, inout expired int8, inout changes int8) language plpgsql as $$
begin
  if cardinality(p_ids) > 0 then
    call @.prepare();
    perform @.check_store(p_generation, p_trust);
    with alive as (update @.sessions set expires = clock_timestamp() + timeout where id = any(p_ids) returning id)
    select string_agg(int8send(id), '') into renewed from alive;
    commit;
  end if;
  select count(*) into expired from @.sessions where expires < clock_timestamp();
  select last_value + is_called::int into changes from @.changes;
end $$;
)sql";

constexpr std::string_view kRecordFunctions = R"sql(
-- Looks up ranges of keys. A page ends with the first null value once it holds 8 MiB.
create function @.read(p_kinds int8[], p_from bytea[], p_to bytea[], p_limits int8[])
returns table (lookup int8, k bytea, v bytea, ver int8, created int8, owner int8) language plpgsql stable
set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
  if pg_is_in_recovery() then raise 'the server is a standby'; end if;
  return query select u.n, r.* from unnest(p_kinds, p_from, p_to, p_limits) with ordinality u(kind, lo, hi, most, n),
  lateral (
    (select key, value, version, created_ms, session from @.records
     where kind = 0 and key >= lo and key < hi order by key limit 1)
    union all
    (select key, value, version, created_ms, session from @.records
     where kind = 1 and key >= lo and key < hi order by key desc limit 1)
    union all
    (select key, case when sum(length(value)) over (order by key rows unbounded preceding) <= 8388608 then value end,
            version, created_ms, session
     from (select * from @.records where kind = 2 and key >= lo and key < hi order by key limit most) page)
    union all
    (select key, '', 0, 0, null from @.records where kind = 3 and key >= lo and key < hi order by key limit most)) r;
end $$;

-- Requires distinct prefixes. Returns the version, the time and both sums of each put.
create function @.put_sequenced(p_alive int8[], p_now int8, p_prefixes bytea[], p_values bytea[], p_first int8[],
  p_second int8[], p_guards int8[], p_owners int8[]) returns bytea language plpgsql as $$
declare v_results bytea;
begin
  with greatest as (
    select u.*, coalesce((
      select substr(key, length(prefix) + 2) from @.records
      where key >= prefix || '-' and key < prefix || '-18446744073709551615' order by key desc limit 1),
      '00000000000000000000') tail
    from unnest(p_prefixes, p_values, p_first, p_second, p_guards, p_owners)
      with ordinality u(prefix, value, a, b, guard, owner, n) offset 0
  ), parsed as (
    select n, prefix, value, a, b, '0' || encode(substr(tail, 1, 20), 'escape') x,
      '0' || encode(substr(tail, 22), 'escape') y,
      case when not (guard = any(p_alive) and owner = any(p_alive)) then -1
           when btrim(tail, '0123456789') <> case length(tail) when 20 then ''::bytea when 41 then '-' else '0' end
             or substr(tail, 21, 1) not in ('', '-') then -4
           when substr(tail, 1, 20) > '09223372036854775807' or substr(tail, 22) > '09223372036854775807' then -5
      end error
    from greatest offset 0
  ), decided as materialized (
    select n, prefix, value, case when error is null then x::int8 end x, case when error is null then y::int8 end y, a, b,
      case when error is not null then error
           when x::int8 > 9223372036854775807 - a or y::int8 > 9223372036854775807 - b then -5
           else nextval('@.versions') end version
    from parsed
  ), inserted as (
    insert into @.records (key, value, version, created_ms)
    select prefix || textsend('-' || lpad((x + a)::text, 20, '0') || '-' || lpad((y + b)::text, 20, '0')), value,
      version, p_now
    from decided where version > 0
  )
  select string_agg(int8send(version) || int8send(p_now) || int8send(case when version > 0 then x + a else 0 end)
    || int8send(case when version > 0 then y + b else 0 end), '' order by n) into v_results from decided;
  return v_results;
end $$;

-- Returns the version and the creation time of each write, padded like the results of put_sequenced.
create function @.write_records(p_alive int8[], p_now int8, p_kinds int8[], p_keys bytea[], p_values bytea[],
  p_first int8[], p_second int8[], p_guards int8[], p_extras bytea[]) returns bytea language plpgsql as $$
declare
  w record;
  v_version int8;
  v_created int8;
  v_results bytea[];
begin
  for w in select * from unnest(p_kinds, p_keys, p_values, p_first, p_second, p_guards, p_extras)
      u(kind, key, value, a, b, guard, extra) loop
    v_version := 0;
    v_created := p_now;
    if w.guard <> all(p_alive) then
      v_version := -1;
    elsif w.kind = 0 then
      insert into @.records values (w.key, w.value, nextval('@.versions'), p_now)
      on conflict (key) do update set value = excluded.value, version = excluded.version, session = null, hint = null
      returning version, created_ms into v_version, v_created;
    elsif w.kind in (1, 2) then
      insert into @.records values (w.key, w.value, nextval('@.versions'), p_now,
        case when w.kind = 2 then w.guard end, case when w.kind = 2 then w.extra end)
      on conflict (key) do nothing returning version into v_version;
      if not found then v_version := -2; end if;
    elsif w.kind = 3 then
      update @.records set value = w.value, version = nextval('@.versions'), session = null, hint = null
      where key = w.key and version = w.a returning version, created_ms into v_version, v_created;
      if not found then v_version := -3; end if;
    elsif w.kind = 4 then
      delete from @.records where key = w.key and (w.b = 0 or version = w.a);
      if not found and w.b = 1 then v_version := -3; end if;
    elsif w.kind = 5 then
      delete from @.records where key >= w.key and key < w.extra;
    else
      insert into @.sessions
      values (nextval('@.versions'), w.a * interval '1 ms', clock_timestamp() + w.a * interval '1 ms', w.b)
      returning id into v_version;
    end if;
    v_results := array_append(v_results, int8send(v_version) || int8send(coalesce(v_created, 0)) || int8send(0) || int8send(0));
  end loop;
  return (select string_agg(r, '' order by n) from unnest(v_results) with ordinality u(r, n));
end $$;

-- Takes the locks: the token, the sessions, the stripes. Returns null if commits with this token have been lost.
create function @.apply(p_generation int8, p_trust int8, p_token int8, p_writes int8, p_held int8[], p_stripes int8[],
  p_kinds int8[], p_keys bytea[], p_values bytea[], p_first int8[], p_second int8[], p_guards int8[], p_owners int8[],
  p_extras bytea[]) returns bytea language plpgsql
set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
declare
  v_writes int8;
  v_alive int8[];
  v_id int8;
  v_now int8;
begin
  perform @.check_store(p_generation, p_trust);
  update @.sessions set writes = writes + 1, expires = clock_timestamp() + timeout where id = p_token
  returning writes into v_writes;
  if not found then raise using errcode = 'LS001', message = p_token; end if;
  if v_writes <= p_writes then
    update @.store set history = 'lost';
    return null;
  end if;
  v_alive := 0::int8 || array(select id from @.sessions
    where id = any(array(select distinct unnest(p_held || p_guards || p_owners))) order by id for key share);
  foreach v_id in array p_held loop
    if v_id <> all(v_alive) then raise using errcode = 'LS001', message = v_id; end if;
  end loop;
  perform pg_advisory_xact_lock('@.records'::regclass::oid::int4, s::int4) from unnest(p_stripes) s;
  v_now := floor(extract(epoch from clock_timestamp()) * 1000);
  if p_kinds[1] = 7 then
    return @.put_sequenced(v_alive, v_now, p_keys, p_values, p_first, p_second, p_guards, p_owners);
  end if;
  return @.write_records(v_alive, v_now, p_kinds, p_keys, p_values, p_first, p_second, p_guards, p_extras);
exception when others then
  raise using errcode = 'LS000', message = sqlerrm, detail = sqlstate;
end $$;

-- Commits before it responds, so that no lock is held while the server waits for a client.
create procedure @.write(p_generation int8, p_trust int8, p_token int8, p_writes int8, p_held int8[], p_stripes int8[],
  p_kinds int8[], p_keys bytea[], p_values bytea[], p_first int8[], p_second int8[], p_guards int8[], p_owners int8[],
  p_extras bytea[], p_hints bytea, inout results bytea) language plpgsql as $$
begin
  call @.prepare();
  results := @.apply(p_generation, p_trust, p_token, p_writes, p_held, p_stripes, p_kinds, p_keys, p_values, p_first,
    p_second, p_guards, p_owners, p_extras);
  commit;
  -- An error now would look like a failed write, and hints may be lost.
  begin
    perform @.announce(p_hints);
  exception when others then null;
  end;
end $$;
)sql";

Result<bool> SchemaExists(Connection& connection) {
  LS_TRY(connection.Open());
  LS_ASSIGN(const Rows found, connection.Run("select to_regclass('@.store')::oid::int8"));
  return !found.IsNull(0, 0);
}

}  // namespace

std::string RowKey(std::string_view key) {
  return std::string(1, key.find('/') == std::string_view::npos ? '\0' : '\1').append(key);
}

Result<std::int64_t> OpenSchema(Connection& connection, bool create) {
  LS_ASSIGN(bool exists, SchemaExists(connection));
  if (!exists && !create) return NotFound("the PostgreSQL database has no metadata store");
  if (!exists) {
    const Status created =
        connection.RunScript(std::string(kTables).append(kSessionFunctions).append(kRecordFunctions));
    // Another process may have been faster.
    LS_ASSIGN(exists, SchemaExists(connection));
    if (!exists) LS_TRY(created.With("remedy", "grant CREATE on the database, or create an empty schema for the role"));
  }
  LS_ASSIGN(const Rows store, connection.Run("select layout, generation from @.store"));
  if (store.size() != 1) return Corrupt("the PostgreSQL table \"store\" must have one row");
  if (store.Int(0, 0) != kLayout) {
    return Unimplemented("unsupported layout of the PostgreSQL schema; use a newer release")
        .With("layout", store.Int(0, 0))
        .With("supported", kLayout);
  }
  return store.Int(0, 1);
}

}  // namespace lakestream::postgres
