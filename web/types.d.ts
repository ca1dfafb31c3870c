// The fields that the console uses of api/console/views.go, api/v1 and the ARM responses.

type Child = Node | string | number | false | null | undefined | Child[];
type Params = Record<string, string | number | undefined>;
type Tone = 'ok' | 'info' | 'warn' | 'bad' | 'plain';
type Can = (action: string) => boolean;
type List<T> = { value: T[]; nextLink?: string };

/** What a view returns. It is loaded again after refreshSeconds (default 5). */
interface View { title: string; content: Child; refreshSeconds?: number }

interface Page<T> { rows: T[]; total: number; page: number; pages: number; scope: string; latest?: Record<string, string> }
interface GalleryRow { name: string; images: number; group?: string; location?: string; description?: string; sharing?: string }
interface ImageRow { name: string; osType: string; versions: number; newest?: VersionRow; latest: Record<string, string> }
interface VersionRow {
  subscription: string; gallery: string; image: string; name: string;
  size: number; published: string; excluded?: boolean; error?: string; cells: Cell[];
}
interface Progress { state: string; percent: number; rate?: number; eta?: number; step?: string; error?: string }
interface Cell extends Progress { region: string; replicas: number }
interface Attention { healthy: number; problems: Page<VersionRow>; transfers: Page<VersionRow> }

interface Identity { name: string; kind: string; region: string; subscription?: string }
interface Subscription { subscriptionId: string; displayName: string }
interface Member {
  id: string; region: string; zone?: string; address: string; leader: boolean; gossip: string; version: string; seat: string;
}
interface Store {
  name: string; zone?: string; class: string; kind: string; state: string; reason?: string; draining?: boolean;
  totalBytes?: number; freeBytes?: number;
}
interface Region {
  name: string; nodes: number; stores: Store[];
  check?: { lost: number; damaged: number; repaired: number; failed?: number; message?: string };
}
interface Problem { severity: 'failed' | 'warning'; check: string; subject: string; detail: string; advice: string }
interface Status { node: string; leader?: string; regions: Region[]; members: Member[]; problems?: Problem[] }

interface Resource { id: string; name: string; location: string; description?: string; tags?: Record<string, string>; etag: string }
interface Gallery extends Resource { softDelete?: boolean }
interface Definition extends Resource {
  gallery: string; osType: string; architecture: string; hyperVGeneration: string; publisher: string; offer: string; sku: string;
}
interface Target { name: string; regionalReplicaCount?: number; storageAccountType?: string }
interface Disk { lun: number; size?: number; data?: number; root?: string; sha256?: string }
interface Version extends Resource {
  gallery: string; image: string; state: string; published: string; endOfLifeDate?: string;
  disks: Disk[] | null; targetRegions: Target[]; replicaCount?: number; storageAccountType?: string;
  excludeFromLatest?: boolean; encrypted?: boolean; application?: object; quarantine?: { category: string; details: string };
}
interface Replica {
  lun: number; store: string; zone?: string; state: string; step?: string; source?: string; reason?: string; lastError?: string;
  bytesTotal: number; bytesAlreadyThere: number; bytesSent: number; bytesLeft: number;
  bytesPerSecond?: number; etaSeconds?: number; paused?: object;
}
interface VersionStatus { size: number; state: string; lastError?: string; regions: { region: string; replicas: Replica[] }[] }
interface DeletedVersion { name: string; deleted: string; deletedBy?: string; expires: string }
interface RegionEstimate { region: string; replicasBefore: number; replicas: number; bytes: number; upperBound?: boolean; seconds?: number }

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
