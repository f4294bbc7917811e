# Each alert of alerts.yml stays quiet in a harmless case, and then fires. The samples are a minute apart.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  # A short restart and the targets of other jobs do not count.
  - interval: 1m
    input_series:
      - {series: 'up{job="quern-shop", instance="a"}', values: 1 0x10}
      - {series: 'up{job="quern-shop", instance="b"}', values: 1 1 1 1 0 0 1x4}
      - {series: 'up{job="web", instance="c"}', values: 0x11}
    alert_rule_test:
      - {alertname: QuernNodeDown, eval_time: 2m}
      - alertname: QuernNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "a does not answer, or refuses the token"
              advice: "See whether it is still a member: quern members"

  # It fires when all targets have vanished, but not while one node is ready.
  - interval: 1m
    input_series:
      - {series: 'up{job="quern-shop", instance="a"}', values: 1 1 stale}
      - {series: 'quern_ready{job="quern-shop", instance="a"}', values: 1 1 stale}
      - {series: 'up{job="quern-other", instance="c"}', values: 1x20}
      - {series: 'quern_ready{job="quern-other", instance="c"}', values: 1x20}
      - {series: 'quern_ready{job="quern-other", instance="d"}', values: 0x20}
    alert_rule_test:
      - {alertname: QuernClusterDown, eval_time: 3m}
      - alertname: QuernClusterDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop}
            exp_annotations:
              summary: "No node of quern-shop is ready"
              advice: "Read the log of a node, and check the control plane"

  # A loss counts at once, and ends with its acceptance. A short failure does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_store_lost_state{job="quern-shop", instance="a", store="control_plane"}', values: 0 0 1x4 0x4}
      - {series: 'quern_store_failing{job="quern-shop", instance="a", store="control_plane"}', values: 0 1 0 0 1x6}
    alert_rule_test:
      - {alertname: QuernStateLost, eval_time: 1m}
      - alertname: QuernStateLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop, store: control_plane}
            exp_annotations:
              summary: "The control_plane of quern-shop has lost state, so its grains are refused"
              advice: "Restore a backup, or continue with what is left: quern accept-loss ID"
      - {alertname: QuernStateLost, eval_time: 8m}
      - {alertname: QuernStoreFailing, eval_time: 1m}
      - alertname: QuernStoreFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop, store: control_plane}
            exp_annotations:
              summary: "The control_plane of quern-shop fails all calls for grain state"
              advice: "See the error, and repair its servers: quern check"

  # A start of two minutes does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_ready{job="quern-shop", instance="a"}', values: 1 0x10}
      - {series: 'quern_ready{job="quern-shop", instance="b"}', values: 0 0 1x9}
    alert_rule_test:
      - {alertname: QuernNodeNotReady, eval_time: 4m}
      - alertname: QuernNodeNotReady
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "a runs, but is not ready"
              advice: "See why on its machine: quern check --ready"

  # It names the least time that a node has left.
  - interval: 1m
    input_series:
      - {series: 'quern_cluster_peer_lease_seconds_left{job="quern-shop", instance="a"}', values: 0 0 3600-60x10}
      - {series: 'quern_cluster_peer_lease_seconds_left{job="quern-shop", instance="b"}', values: 0x12}
    alert_rule_test:
      - {alertname: QuernControlPlaneAway, eval_time: 1m}
      - alertname: QuernControlPlaneAway
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop}
            exp_annotations:
              summary: "quern-shop has lost its control plane, and serves for at most 58m 0s more"
              advice: "Bring NATS or etcd back. Until then no state is saved there, and no node joins"

  # Every node counts the same evictions.
  - interval: 1m
    input_series:
      - {series: 'quern_cluster_evictions_waiting{job="quern-shop", instance="a"}', values: 0 0 2 0}
      - {series: 'quern_cluster_evictions_waiting{job="quern-shop", instance="b"}', values: 0 0 2 0}
    alert_rule_test:
      - {alertname: QuernEvictionWaits, eval_time: 1m}
      - alertname: QuernEvictionWaits
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop}
            exp_annotations:
              summary: "The grains and locks of 2 silent nodes of quern-shop are unavailable"
              advice: "If their processes have ended, say so with quern down NODE --exited. See which ones: quern check"

  # A crashed peer is evicted soon, and does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_cluster_members_unreachable{job="quern-shop", instance="a"}', values: 0 2x10}
      - {series: 'quern_cluster_members_unreachable{job="quern-shop", instance="b"}', values: 0 0 0 1 0x7}
    alert_rule_test:
      - {alertname: QuernMembersUnreachable, eval_time: 2m}
      - alertname: QuernMembersUnreachable
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "a cannot reach 2 members of its cluster"
              advice: "See which ones: quern check"

  # Clusters of different sizes are not compared.
  - interval: 1m
    input_series:
      - {series: 'quern_cluster_members{job="quern-shop", instance="a"}', values: 3x12}
      - {series: 'quern_cluster_members{job="quern-shop", instance="b"}', values: 3 3 2x10}
      - {series: 'quern_cluster_members{job="quern-other", instance="c"}', values: 5x12}
    alert_rule_test:
      - {alertname: QuernMembersDisagree, eval_time: 5m}
      - alertname: QuernMembersDisagree
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop}
            exp_annotations:
              summary: "The nodes of quern-shop count different numbers of members"
              advice: "Look for a node that is cut off: quern check"

  # Two evictions that two nodes have seen are not four.
  - interval: 1m
    input_series:
      - {series: 'quern_cluster_changes_total{job="quern-shop", instance="a", event="evicted"}', values: 0x30 1 2x9 3x9}
      - {series: 'quern_cluster_changes_total{job="quern-shop", instance="b", event="evicted"}', values: 0x30 1 2x9 3x9}
      - {series: 'quern_cluster_changes_total{job="quern-shop", instance="a", event="left"}', values: 0+1x50}
    alert_rule_test:
      - {alertname: QuernEvictions, eval_time: 40m}
      - alertname: QuernEvictions
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop}
            exp_annotations:
              summary: "Nodes of quern-shop keep crashing or pausing"
              advice: "See which ones: quern timeline"

  # The view of one node alone does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_datacenter_up{job="quern-shop", instance="a", name="eu-west"}', values: 0x12}
      - {series: 'quern_datacenter_up{job="quern-shop", instance="b", name="eu-west"}', values: 1x5 0x6}
    alert_rule_test:
      - {alertname: QuernDatacenterDown, eval_time: 5m}
      - alertname: QuernDatacenterDown
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop, name: eu-west}
            exp_annotations:
              summary: "quern-shop cannot call the datacenter eu-west"
              advice: "Unless it was drained on purpose, check its nodes and the global control plane: quern members"

  # A failover that succeeds does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_home_served{job="quern-shop", instance="a", name="eu-west"}', values: 1 0 1 1 0x5}
    alert_rule_test:
      - {alertname: QuernHomeUnserved, eval_time: 2m}
      - alertname: QuernHomeUnserved
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop, name: eu-west}
            exp_annotations:
              summary: "No live datacenter of quern-shop holds the home eu-west"
              advice: "Start its holder, or fail over with quern drain dc. See: quern datacenters"

  # One slow handler does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_held_workers{job="quern-shop", instance="a"}', values: 0 1 0 1x8}
    alert_rule_test:
      - {alertname: QuernWorkerHeld, eval_time: 2m}
      - alertname: QuernWorkerHeld
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "Handlers block workers of a"
              advice: "See where: quern stack"

  # One percent, and a cluster without asks, do not count.
  - interval: 1m
    input_series:
      - {series: 'quern_asks_total{job="quern-shop", instance="a"}', values: 0+1000x30}
      - {series: 'quern_ask_timeouts_total{job="quern-shop", instance="a", cause="running"}', values: 0+10x10 200+100x19}
      - {series: 'quern_asks_total{job="quern-other", instance="c"}', values: 0x30}
      - {series: 'quern_ask_timeouts_total{job="quern-other", instance="c", cause="running"}', values: 0x30}
    alert_rule_test:
      - {alertname: QuernAsksTimeOut, eval_time: 10m}
      - alertname: QuernAsksTimeOut
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop}
            exp_annotations:
              summary: "10% of the asks in quern-shop time out"
              advice: "See what they wait for: quern waits"

  # Only recent waits count.
  - interval: 1m
    input_series:
      - {series: 'quern_mailbox_wait_seconds_count{job="quern-shop", instance="a", class="Cart"}', values: 100000+10x30}
      - {series: 'quern_mailbox_wait_seconds_sum{job="quern-shop", instance="a", class="Cart"}', values: 0+1x10 30+20x19}
    alert_rule_test:
      - {alertname: QuernMailboxesSlow, eval_time: 10m}
      - alertname: QuernMailboxesSlow
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, class: Cart}
            exp_annotations:
              summary: "Messages for Cart wait 2s on average"
              advice: "Find the longest mailboxes: quern top --sort queued"

  # One burst, and the letters of a stop, do not count.
  - interval: 1m
    input_series:
      - {series: 'quern_dead_letters_total{job="quern-shop", instance="a", reason="full"}', values: 0 0 900x12 960+60x20}
      - {series: 'quern_dead_letters_total{job="quern-shop", instance="a", reason="system_stopping"}', values: 0+600x35}
    alert_rule_test:
      - {alertname: QuernDeadLetters, eval_time: 14m}
      - alertname: QuernDeadLetters
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, reason: full}
            exp_annotations:
              summary: "quern-shop keeps losing messages (full)"
              advice: "See them, and what to do: quern dead-letters"

  # A short outage of a receiver does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_delivery_blocked{job="quern-shop", instance="a"}', values: 1 1 0x8 1x10}
      - {series: 'quern_parked_messages{job="quern-shop", instance="a", queue="mails"}', values: 0x10 2x10}
    alert_rule_test:
      - {alertname: QuernDeliveryBlocked, eval_time: 1m}
      - alertname: QuernDeliveryBlocked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop}
            exp_annotations:
              summary: "A receiver in quern-shop keeps failing on a message"
              advice: "Find the node, whose log has the error: quern check"
      - {alertname: QuernMessagesParked, eval_time: 5m}
      - alertname: QuernMessagesParked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, queue: mails}
            exp_annotations:
              summary: "quern-shop has parked messages in mails"
              advice: "See, replay or discard them: quern parked"

  # Two nodes report the same grains.
  - interval: 1m
    input_series:
      - {series: 'quern_grains_quarantined{job="quern-shop", instance="a"}', values: 0x10 2x10}
      - {series: 'quern_grains_quarantined{job="quern-shop", instance="b"}', values: 0x10 2x10}
    alert_rule_test:
      - {alertname: QuernGrainsQuarantined, eval_time: 5m}
      - alertname: QuernGrainsQuarantined
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop}
            exp_annotations:
              summary: "2 grains of quern-shop keep crashing their process, and are set aside"
              advice: "Deploy a mended release, or use quern free. See which ones: quern check"

  # A short peak does not count. Later the node sheds most of the time, and then refuses.
  - interval: 1m
    input_series:
      - {series: 'quern_memory_pressure{job="quern-shop", instance="a"}', values: 0x9 1 2 1 0x16 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 2x9}
    alert_rule_test:
      - {alertname: QuernMemoryFull, eval_time: 11m}
      - {alertname: QuernMemoryLow, eval_time: 21m}
      - {alertname: QuernMemoryFull, eval_time: 49m}
      - alertname: QuernMemoryLow
        eval_time: 49m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "a ends idle grains early for lack of memory"
              advice: "Raise its limit, or add nodes. See the use: quern check"
      - alertname: QuernMemoryFull
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: critical, job: quern-shop, instance: a}
            exp_annotations:
              summary: "a refuses new grains for lack of memory"
              advice: "Raise its limit, or add nodes. Find long mailboxes: quern top --sort queued"

  # The restart of a node, which resets the counter, does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_restarts_total{job="quern-shop", instance="a", class="Cart"}', values: 500x5 0x9 5+5x15}
    alert_rule_test:
      - {alertname: QuernActorsRestart, eval_time: 14m}
      - alertname: QuernActorsRestart
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, class: Cart}
            exp_annotations:
              summary: "Handlers of Cart keep throwing"
              advice: "See the errors: quern timeline"

  # A busy outbox is never empty, but shrinks now and then.
  - interval: 1m
    input_series:
      - {series: 'quern_outbox_unconfirmed{job="quern-shop", instance="a"}', values: 3+1x20}
      - {series: 'quern_outbox_unconfirmed{job="quern-shop", instance="b"}', values: 9x5 4x5 7x5 2x5}
    alert_rule_test:
      - {alertname: QuernOutboxStuck, eval_time: 10m}
      - alertname: QuernOutboxStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop, instance: a}
            exp_annotations:
              summary: "The outboxes of a do not get shorter"
              advice: "Its log names the receivers that do not confirm."

  # One failed move does not count.
  - interval: 1m
    input_series:
      - {series: 'quern_grain_moves_failed_total{job="quern-shop", instance="a", cause="join"}', values: 0 0 1x12 2+1x20}
    alert_rule_test:
      - {alertname: QuernGrainMovesFail, eval_time: 14m}
      - alertname: QuernGrainMovesFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: quern-shop}
            exp_annotations:
              summary: "Grains of quern-shop fail to move"
              advice: "See the errors: quern timeline"
