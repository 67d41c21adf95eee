/**
 * BloomFilter: the cursor of Bloom filters.
 *
 * Every filter has a root, which holds its options and the address of its last layer (layers.ts). Layers are only ever
 * appended, and only the compactor moves their pages. Except for `create`, all methods need a key
 * that exists.
 */
import { sum, type Bytes } from '../../base';
import { Collection } from '../../storage/collection';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../../storage/memory/arena';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { ENCODING_ROOT } from '../../storage/memory/record-kinds';
import { itemHash } from './item-hash';
import { layerMemory, Layers, ZEROS } from './layers';
import { OPTION_NONSCALING, OPTION_WIDE_HASH, type FilterShape, type LayerShape } from './shape';

/** The words of a root. */
const LAST_LAYER = 0;
const OPTIONS = 1;
const EXPANSION = 2;
const MEMORY_BYTES = 3;
export const FILTER_ROOT_BYTES = 16;

/** Eviction takes this as the size of an element of any collection. */
const ELEMENT_BYTES = 48;

/** Returns the bytes of all blocks of a filter with this shape. */
export function filterMemory({ layers }: FilterShape): number {
  return FILTER_ROOT_BYTES + sum(layers, ({ bytes }) => layerMemory(bytes));
}

export class BloomFilter extends Collection {
  private readonly layers = new Layers(this.keyspace);

  /**
   * Eviction, snapshots and the compactor judge the size of a value by its length. The size of a filter does not follow
   * from its items, so this is the length of a collection that needs as much memory.
   */
  get length(): number {
    return Math.ceil(this.memoryBytes / ELEMENT_BYTES);
  }

  get memoryBytes(): number {
    return this.exists ? this.word(this.root, MEMORY_BYTES) : 0;
  }

  get isScaling(): boolean {
    return (this.word(this.root, OPTIONS) & OPTION_NONSCALING) === 0;
  }

  /** Whether a new item needs another layer. */
  get isFull(): boolean {
    return this.layers.isFull(this.word(this.root, LAST_LAYER));
  }

  shape(root = this.root): FilterShape {
    const layers = this.layersOf(root).map((layer) => this.layers.shapeOf(layer));
    return { options: this.word(root, OPTIONS), expansion: this.word(root, EXPANSION), layers };
  }

  /** Creates the key, with no bit set. If it throws OUT_OF_MEMORY, nothing has changed. */
  create(shape: FilterShape): void {
    this.build(shape, (root) => this.placeRoot(ENCODING_ROOT, root));
  }

  /** Appends a layer with no bit set. If it throws OUT_OF_MEMORY, nothing has changed. */
  grow(layer: LayerShape): void {
    this.touch();
    this.append(this.root, layer);
  }

  /** Whether the item `buffer[start, end)` may have been added. */
  has(buffer: Uint8Array, start: number, end: number): boolean {
    const { layers, words, at } = this;
    itemHash.of(buffer, start, end, (words[at + OPTIONS] & OPTION_WIDE_HASH) !== 0);
    for (let layer = words[at + LAST_LAYER]; layer !== 0; layer = layers.previous(layer)) {
      if (layers.has(layer)) return true;
    }
    return false;
  }

  /** Adds the item that the last call of `has` did not find. The filter must not be full. */
  addMissing(): void {
    this.touch();
    this.layers.add(this.root, this.word(this.root, LAST_LAYER));
  }

  /** Yields views of the bytes from `start` to `end` of the layer with this index. */
  read(index: number, start: number, end: number): Iterable<Bytes> {
    return this.layers.read(this.layersOf(this.root)[index], start, end);
  }

  write(index: number, start: number, bits: Bytes): void {
    this.touch();
    this.layers.write(this.root, this.layersOf(this.root)[index], start, bits);
  }

  /** Yields views of the pages of all layers. */
  *pages(): Generator<Bytes> {
    for (const layer of this.layersOf(this.root)) yield* this.layers.read(layer);
  }

  pageAddresses(): Uint32Array {
    return this.layers.pageAddresses(this.word(this.root, LAST_LAYER));
  }

  reclaimJob(root: Address): ReclaimJob {
    const freeLayers = this.layers.reclaimJob(this.word(root, LAST_LAYER));
    return (isTimeUp) => {
      if (!freeLayers(isTimeUp)) return false;
      this.arena.free(root, FILTER_ROOT_BYTES);
      return true;
    };
  }

  /** @internal */
  override relocate(position: number): number {
    if (this.isFrozen) return Infinity;
    const root = this.relocateRoot(FILTER_ROOT_BYTES);
    if (position === 0) this.setWord(root, LAST_LAYER, this.layers.relocate(this.word(root, LAST_LAYER)));
    return this.layers.relocatePage(this.word(root, LAST_LAYER), position) ? position + 1 : Infinity;
  }

  duplicate(root: Address): Address {
    const sources = this.layersOf(root);
    return this.build(this.shape(root), (copy) => {
      for (const [index, target] of this.layersOf(copy).entries()) {
        let start = 0;
        for (const page of this.layers.read(sources[index])) {
          if (page.buffer !== ZEROS) this.layers.write(copy, target, start, page);
          start += page.length;
        }
      }
    });
  }

  /** Makes a root with blank layers and passes it to `finish`. After an error, all of it is freed. */
  private build({ options, expansion, layers }: FilterShape, finish: (root: Address) => void): Address {
    const root = this.arena.allocate(FILTER_ROOT_BYTES);
    this.setWord(root, LAST_LAYER, 0);
    this.setWord(root, OPTIONS, options);
    this.setWord(root, EXPANSION, expansion);
    this.setWord(root, MEMORY_BYTES, FILTER_ROOT_BYTES);
    try {
      for (const layer of layers) this.append(root, layer);
      finish(root);
    } catch (error) {
      this.keyspace.discardRoot(this.type, root);
      throw error;
    }
    return root;
  }

  private append(root: Address, layer: LayerShape): void {
    this.setWord(root, LAST_LAYER, this.layers.create(layer, this.word(root, LAST_LAYER)));
    this.setWord(root, MEMORY_BYTES, this.word(root, MEMORY_BYTES) + layerMemory(layer.bytes));
  }

  private layersOf(root: Address): Address[] {
    return this.layers.listThrough(this.word(root, LAST_LAYER));
  }

  private word(root: Address, index: number): number {
    return this.arena.u32s[root >>> SEGMENT_SHIFT][((root & SEGMENT_MASK) << 1) + index];
  }

  private setWord(root: Address, index: number, value: number): void {
    this.arena.u32s[root >>> SEGMENT_SHIFT][((root & SEGMENT_MASK) << 1) + index] = value;
  }
}
