// The fields that the console uses of api/console/views.go, api/v1 and the ARM responses.

type Child = Node | string | number | false | null | undefined | Child[];
type Params = Record<string, string | string[] | number | undefined>;
type Tone = 'ok' | 'info' | 'warn' | 'bad' | 'plain';
type Can = (action: string) => boolean;
type List<T> = { value: T[]; nextLink?: string };

/** What a view returns. It is loaded again after refreshSeconds (default 5), unless the node refused to send its data. */
interface View { title: string; content: Child; refreshSeconds?: number; refused?: boolean }

interface Page<T> { rows: T[]; total: number; page: number; pages: number; scope: string }
interface GalleryRow {
  name: string; images: number; group?: string; location?: string; description?: string; sharing?: string;
  feeds?: number; anonymous?: boolean;
}
interface Summary {
  versions: number; aliases?: { name: string; version: string; regions: number; failedRollout?: string }[]; withoutLatest?: string[];
  downloads: number; lastDownloaded?: string;
}
interface ImageRow extends Summary { name: string; osType: string; newest?: VersionRow }
interface VersionPage extends Page<VersionRow>, Summary {
  retention: RetentionPolicy; retentionBlocked?: string; encrypted: number; signed: number; rollouts?: Rollout[];
  lastRollouts?: Record<string, RolloutRef>; mirrorProblem?: string; movableChannels?: string[];
  locks?: { levels?: string[]; versions: number };
}
interface VersionRow {
  subscription: string; gallery: string; image: string; name: string; size: number; published: string; error?: string;
  excluded?: boolean; importing?: boolean; revoked?: boolean; encrypted?: boolean; signed?: boolean; endOfLife?: string;
  downloads?: number; lastDownloaded?: string; regions: number; complete: number; cells: Cell[];
  publisher?: string; tags?: string[]; moreTags?: number; failedRollout?: string; imports?: ImportStatus[]; locked?: boolean;
}
interface SharedVersionRow {
  name: string; size: number; published: string; endOfLife?: string; excluded?: boolean; aliases?: Summary['aliases'];
  regions: number; regionNames: string[];
}
interface ReleasedImage extends Match { releases: Release[] }
interface Release { name: string; serves?: Served[]; pending?: Served[]; changed?: string; rollout?: Rollout }
interface Served { version: string; regions: number; failedRollout?: string }
interface Progress {
  state: string; percent: number; rate?: number; eta?: number; atMost?: boolean; step?: string; note?: string; error?: string;
  unavailable?: boolean; servedBy?: string[];
}
interface Cell extends Progress { region: string; replicas: number; latest?: boolean }
interface Match { subscription: string; names: string[]; host?: boolean; description?: string; tags?: Record<string, string> }
interface Attention {
  healthy: number; problems: Page<VersionRow>; transfers: Page<VersionRow>; withoutLatest: Page<Match & { regions: string[] }>;
  failingMirrors: Page<Match & { error: string }>; mirrorsWaiting?: string; hosts?: HostProblems[]; allHosts: HostCounts;
  stoppedRollouts: Page<{ subscription: string; channel: string; version: string; state: string; reason: string }>;
  outages?: Outage[];
}
interface Outage { region: string; store: string; cause: string; versions: number; unserved: number; example: Match }
interface VersionOutage { regions: string[]; cause: string; servedBy?: string[] }
interface HostProblems { subscription: string; image?: string; counts: HostCounts }

interface Host {
  name: string; scope: string[]; lapsed?: string[]; labels?: Record<string, string>; created?: string; etag: string; state: string;
  lastContact?: string; region?: string; hostname?: string; agent?: string; platform?: string; duplicate?: boolean; images?: HostImage[];
  pins?: Record<string, string>; events?: HostEvent[]; servedFrom?: string; oldAgent?: boolean; lastContactUncertain?: boolean;
}
interface HostJoinToken {
  secret: string; scope: string[]; follow: string[]; cas: string[]; addresses?: string[]; region?: string; nodes?: { url: string }[];
}
interface HostEvent { time: string; kind: string; follow?: string; version?: string; error?: string }
interface HostImage {
  follow: string; driver: string; state: string; current?: string; wanted?: string; versions?: { version: string; withdrawn?: boolean }[];
  obstacle?: string; revoked?: string[]; error?: string; lastError?: string; errorTime?: string; pinned?: boolean; wave?: number; window?: string;
  awaitsRollout?: string; unreleased?: boolean;
  halted?: boolean; errorCode?: string; check?: string;
}
interface HostList { value: Host[] | null; next?: string; counts: HostCounts }
interface HostCounts {
  total: number; new: number; offline: number; failed: number; updating: number; ready: number; away?: number;
  offlineReady: number; revoked: number; duplicate: number; pinned?: number; awaitingRollout?: number;
}
interface Holders { hosts: number; current?: number; offline?: number; failed?: number; passed?: number; warning?: string }
interface Rollout { follow: string; counts: HostCounts; waves?: RolloutRef }
interface RolloutRef { id: string; version: string; state: string }
interface WaveRollout extends RolloutRef {
  channel: string; note?: string; maxFailed: number; soak?: string; onFailure: string; wave: number; waves: Wave[]; soakEnd?: string;
  failed: number; failures?: { host: string; reason: string }[]; offline?: number; pinned?: number;
  started: string; startedBy?: string; startedByName?: string; reason?: string;
  updated: string; etag: string; deadline?: string; warnings?: string[]; inNoWave?: number;
}
interface Wave {
  selects: string; state: string; started?: string; hosts: number; ready: number; updating: number; failed: number; recovered?: number; names?: string[];
}

interface Identity { name: string; kind: string; region: string; subscription?: string }
interface Subscription { subscriptionId: string; displayName: string }
interface RegionLink {
  region: string; peer: string; state: string; since?: string; rttSeconds?: number; backlogReplicas: number; backlogBytes: number;
  failures?: { from: string; to: string; error: string }[];
}
interface Member {
  id: string; region: string; zone?: string; address: string; leader: boolean; gossip: string; version: string; seat: string;
}
interface Store {
  name: string; zone?: string; class: string; kind: string; state: string; cause?: string; reason?: string; draining?: boolean;
  unreachable?: boolean; totalBytes?: number; freeBytes?: number;
}
interface StoreUsage { storedBytes?: number; measured?: string; note?: string; imageDataBytes: number }
interface Region {
  name: string; nodes: number; stores: Store[];
  check?: { lost: number; damaged: number; repaired: number; failed?: number; message?: string };
}
interface Problem {
  severity: 'failed' | 'warning'; check: string; subject: string; detail: string; advice: string; since?: string;
  id?: string; code?: string; causedBy?: string; remedy?: string;
  node?: string; region?: string; store?: string; subscription?: string; resource?: string;
}
interface Status { node: string; leader?: string; regions: Region[]; members: Member[]; problems?: Problem[] }

interface Resource { id: string; name: string; location: string; description?: string; tags?: Record<string, string>; etag: string }
interface Gallery extends Resource { softDelete?: boolean; softDeleteDays?: number }
interface Definition extends Resource {
  gallery: string; osType: string; architecture: string; hyperVGeneration: string; publisher: string; offer: string; sku: string;
  endOfLifeDate?: string; defaultRegions?: Target[]; defaultEncryptionSet?: string; requireEncryption?: boolean;
}
interface Target { name: string; regionalReplicaCount?: number; storageAccountType?: string; excludeFromLatest?: boolean }
interface Disk { lun: number; size?: number; data?: number; root?: string; sha256?: string }
interface Version extends Resource {
  gallery: string; image: string; state: string; published: string; endOfLifeDate?: string;
  disks: Disk[] | null; targetRegions: Target[]; replicaCount?: number; storageAccountType?: string;
  excludeFromLatest?: boolean; encrypted?: boolean; encryptionSet?: string; blockDeletionBeforeEndOfLife?: boolean;
  application?: Application; imports?: { reason?: string }[]; quarantine?: { category: string; details: string };
  publishedBy?: string; publishedByName?: string; revocation?: { reason: string; by?: string; byName?: string; time: string };
  latestIn?: string[]; channels?: { name: string; regions: string[] }[];
  downloadCount?: number; lastDownloaded?: string; failedRollout?: string;
}
interface Application {
  install: string; remove: string; update?: string; packageFileName?: string; configFileName?: string; rerunAfterReboot?: boolean;
}
interface AppActions {
  osType: string; customActions?: { name: string; script: string; description?: string; parameters?: { name: string }[] }[];
}
interface Signature { id: string; key?: string; signedAs?: string; created: string; createdBy?: string }
interface Replica {
  lun: number; store: string; zone?: string; state: string; step?: string; source?: string; reason?: string; lastError?: string;
  bytesTotal: number; bytesAlreadyThere: number; bytesSent: number; bytesLeft: number;
  bytesSentLocally?: number; bytesPerSecond?: number; etaSeconds?: number; etaNote?: string; paused?: object;
  attempts?: number; upperBound?: boolean; unavailable?: boolean;
}
interface VersionStatus {
  size: number; state: string; lastError?: string; regions: { region: string; replicas: Replica[] }[]; imports?: ImportStatus[]; outage?: VersionOutage;
}
interface ImportStatus {
  lun: number; region: string; step: string; bytesDone: number; bytesTotal?: number; bytesPerSecond?: number; etaSeconds?: number; lastError?: string;
}
interface DeletedVersion { name: string; deleted: string; deletedBy?: string; expires: string }
interface Estimate { regions: { region: string; bytes: number; seconds?: number }[] }
interface VersionNumbers { next: string; failedImports?: Record<string, string> }
interface RetentionPolicy {
  keep: number; maxVersions: number; maxAgeSeconds: number; keepUsedSeconds?: number; keepReleasedSeconds?: Record<string, number>;
}

interface Channel {
  gallery: string; image: string; name: string; regions: ChannelRegion[]; requiredKey?: string; updated: string; etag: string; rollout?: RolloutRef;
  requiredChannel?: string;
  undoneRollout?: string;
}
interface ChannelRegion { name: string; version?: string; pending?: string; previous?: string; notTargeted?: boolean; revoked?: string }
interface ChannelMove {
  action: string; version: string; regions?: string[]; time: string; by?: string; byName?: string; reason?: string; cause?: string;
}
interface Feed {
  name: string; subscription: string; gallery: string; images?: string[]; anonymous: boolean; gzip: boolean;
  filesUrl: string; registry: string; simplestreamsUrl?: string; secret?: string;
  versions: number; pendingVersions: number; failure?: string; created: string; rotated?: string;
}
interface Mirror {
  gallery: string; image: string; url: string; checksums: string; member?: string; intervalSeconds: number; location?: string;
  state: string; error?: string; version?: string; importing?: string; checked?: string;
  keyring?: string; waiting?: string; offered?: string; offeredRevoked?: boolean; passedOver?: string;
}

interface Token { id: string; name: string; principal?: string; secret?: string; created: string; expires?: string; obstacle?: string }
interface Principal {
  id: string; tenant: string; kind: string; name: string; clientId?: string; userName?: string; issuer?: string; subject?: string;
  groups?: string[]; secrets?: ClientSecret[]; disabled?: boolean; created: string; loginName?: string; issuerRemoved?: boolean;
  members?: Pick<Principal, 'id' | 'kind' | 'name' | 'disabled'>[];
}
interface ClientSecret { id: string; name?: string; hint: string; secret?: string; expires?: string }
interface FederatedCredential { name: string; issuer: string; subject: string; audience: string }
interface Limit { from?: string; to?: string; fromNode?: string; toNode?: string; rate: string; updated: string; by?: string }

interface Publisher { publisherUri?: string; publisherContact?: string; eula?: string }
interface CatalogImage extends Definition, Publisher { latest: Version }
interface SharingProfile {
  permissions: string;
  groups?: { type: string; ids: string[] }[];
  communityGalleryInfo?: Publisher & { publicNames: string[]; publicNamePrefix: string; communityGalleryEnabled: boolean };
}
interface Assignment { id: string; principal: string; name?: string; role: string; scope: string }
interface ManagementLock { id: string; name: string; properties: { level: string; notes?: string } }
interface ActivityEvent {
  time: string; operation: string; resourceId: string; status: string; code?: string; count: number;
  caller?: string; callerName?: string; address?: string; note?: string;
}

interface Usage { region: string; description: string; unit: string; currentValue: number; limit: number }
interface CostRow {
  name: string; storageBytes: number; egressBytes: number; storedBytes: number; sentBytes: number;
  storageCost: number; egressCost: number; cost: number;
}
interface Cost { currency: string; rows: CostRow[]; total: CostRow; unpriced?: string[] }
